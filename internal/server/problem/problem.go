package problem

import "slices"

// A Problem is something that an operator has to act on.
type Problem struct {
	Kind   string `json:"kind"`
	Node   string `json:"node,omitempty"`
	Text   string `json:"text"` // of one server, it continues a sentence that begins with the node's name
	Remedy string `json:"remedy"`
	Page   string `json:"page,omitempty"` // of the manual

	Command string `json:"command,omitempty"` // for a shell; the remedy says when to run it

	// AllowsRestart says that a rolling restart may go on, although status would otherwise hold it up for this kind.
	AllowsRestart bool `json:"allows_restart,omitempty"`
}

// HasKind reports whether one of the problems is of that kind.
func HasKind(problems []Problem, kind string) bool {
	return slices.ContainsFunc(problems, func(p Problem) bool { return p.Kind == kind })
}

// The thresholds are those of the alerts.
const (
	nearlyFull           = 0.9
	maxClockOffsetMillis = 5000
)

// isNearlyFull takes a limit of 0 as none.
func isNearlyFull(used, limit int64) bool {
	return limit > 0 && float64(used) > nearlyFull*float64(limit)
}

// The values of master_link_cause in INFO health, which say why a replica does not follow its master.
const (
	LinkPassword = "password" // the master has refused AUTH
	LinkAnswer   = "answer"   // the master has answered, but not with a copy
	LinkOther    = "other"
)

// Summaries has the kinds that a server finds by itself, each in words that follow a node's name. They
// are for those who have not logged in, and so name no client, user or key.
var Summaries = map[string]string{
	"behind_replica":  "has restarted with older data than a replica has",
	"clients":         "has hardly any connections left",
	"clock":           "decides by another time than its machine's",
	"disk":            "cannot write its files",
	"disk_space":      "has little room left on its disk",
	"errors":          "answers calls with errors",
	"evicted_clients": "closes clients for lack of memory",
	"eviction":        "evicts keys, so callers can get more than their limit",
	"holds_out":       "keeps its keys instead of following a master that started without data",
	"link_down":       "does not follow its master",
	"login":           "refuses a client's login",
	"masterauth":      "cannot log in to the other nodes",
	"memory":          "is nearly out of memory",
	"memory_full":     "is out of memory, and refuses new keys",
	"no_failover":     "has no replica that could take over",
	"no_leader":       "knows no leader",
	"not_joined":      "lists a node that has not joined",
	"not_ready":       "is not ready",
	"old_node":        "refuses a node whose release is too old",
	"paused":          "holds calls back under CLIENT PAUSE",
	"policies_differ": "has another policy file than other nodes",
	"policy_file":     "has not applied its policy file",
	"settings_differ": "has settings that a failover would change",
	"slots":           "knows of slots that nobody serves",
	"started_empty":   "started without data, and has a replica that keeps the earlier keys",
	"users_differ":    "has users or passwords that other nodes lack",
}
