package durability

import (
	"os"

	"github.com/cellserver/cellserver/internal/config"
)

const (
	stopsDecisionsWarning = "WARNING: with stop-writes-on-bgsave-error yes, as in Redis's own redis.conf, a full or failing disk " +
		"stops all decisions: CL.THROTTLE gets MISCONF. Remove that directive to have decisions go on"
	nothingSavedWarning = "WARNING: nothing is saved any more, not even at a shutdown: appendonly is no, and there are no save points. " +
		"A restart loses all that is not on disk yet. To keep it, run CONFIG SET appendonly yes"
)

// WarningsAtStart returns what the log should say of the settings with which a server starts.
func WarningsAtStart(c *config.Config) (warnings []string) {
	if stopsDecisions(c) {
		warnings = append(warnings, stopsDecisionsWarning)
	}
	nodes := c.Path(c.ClusterConfigFile)
	if _, err := os.Stat(nodes); err == nil && !c.ClusterEnabled {
		warnings = append(warnings, "WARNING: "+nodes+" belongs to a node of a cluster, but cluster-enabled is no. What changes here "+
			"can be lost when the node returns to its cluster. Restart with cluster-enabled yes now, or remove that file if the node has left")
	}
	return warnings
}

// WarningsOfChange returns what the log should say of a CONFIG SET.
func WarningsOfChange(before, next *config.Config) (warnings []string) {
	if stopsDecisions(next) && !stopsDecisions(before) {
		warnings = append(warnings, stopsDecisionsWarning)
	}
	if before.Saves() && !next.Saves() {
		warnings = append(warnings, nothingSavedWarning)
	}
	return warnings
}

func stopsDecisions(c *config.Config) bool { return c.StopWritesOnBGSaveError && len(c.Save) > 0 }
