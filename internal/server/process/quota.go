package process

import (
	"math"
	"os"
	"runtime"
	"time"

	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/internal/sys/cgroup"
)

// everyQuota is how often a busy server checks its CPU quota, which can change while a container runs.
const everyQuota = 10 * time.Second

// WatchQuota adapts the server to changes of its CPU quota until standBy, which
// waits between two checks, returns false.
func WatchQuota(log *logging.Logger, shards int, standBy func(working, resting time.Duration) bool) {
	for known := cgroup.Cores(); standBy(everyQuota, clock.RestMost); {
		if available := cgroup.Cores(); available != known {
			adaptToQuota(log, shards, known, available)
			known = available
		}
	}
}

// adaptToQuota sets how many processors the runtime uses to what the quota allows now, as at the start. The number of shards
// stays the same: dividing the keyspace again would take as long as a restart, without its clear end.
func adaptToQuota(log *logging.Logger, shards int, before, available float64) {
	log.Notice("The CPU quota has changed: %.3g cores instead of %.3g", available, before)
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(max(int(math.Ceil(available)), shards+1))
	}
	WarnOfShards(log, shards, available)
}

// WarnOfShards warns if there are more shards than cores.
func WarnOfShards(log *logging.Logger, shards int, available float64) {
	if tooManyShards(shards, available) {
		log.Warning("%d shards on %.3g cores: more shards than cores make all calls slower", shards, available)
	}
}
