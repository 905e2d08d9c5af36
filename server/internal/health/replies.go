package health

import (
	"fmt"
	"strings"
)

const (
	troubleshooting = "docs/operate/troubleshooting.md#error-replies"
	// UnknownPolicy begins the reply to a call that names one.
	UnknownPolicy = "ERR unknown policy"
)

// replies has what is known about errors, by how they begin.
var replies = []struct {
	start  string
	cause  Cause
	remedy string
}{
	{UnknownPolicy, ByClient, "Correct the name in the client, or give the server a --policy-file that has it. CL.POLICY LIST shows the policies."},
	{"NOSCRIPT", ByClient, "No client loads this script. Restart one process of that application."},
	{"WRONGTYPE", ByClient, "Give each limit a key of its own, or delete the key that holds something else."},
	{"CROSSSLOT", ByClient, "Give the keys or callers of one call a common {hash tag}."},
	{"MOVED", ByRedirection, "Connect a plain client to standalone-port, or use a cluster client."},
	{"READONLY", ByState, "Connect that client to the master."},
	{"OOM", ByState, "Give the server more memory, and raise maxmemory."},
	{"BUSY ", ByState, "Find the script with SLOWLOG GET, or end it with SCRIPT KILL."},
	{"TRYAGAIN", ByState, "If nobody is moving slots, end the move with redis-cli --cluster fix."},
	{"NOREPLICAS", ByState, "Start its replicas."},
	{"MISCONF", ByState, "Make room on its disk, or repair it."},
	{"LOADING", ByState, "Wait until it has loaded its data."},
	{"CLUSTERDOWN", ByState, "Start or reconnect the missing nodes."},
	{"MASTERDOWN", ByState, "Start or reconnect its master."},
}

// ErrorOfReply describes an error reply to a command on keys.
func ErrorOfReply(command, reply string) Error {
	shown, _, _ := strings.Cut(reply, ". ")
	e := Error{Kind: "errors", Remedy: "Correct the call in that client.", Page: troubleshooting,
		What: fmt.Sprintf("has answered %s with %.120q", strings.ToUpper(command), shown)}
	for _, known := range replies {
		if strings.HasPrefix(reply, known.start) {
			e.Cause, e.Remedy = known.cause, known.remedy
			return e
		}
	}
	if strings.HasPrefix(command, "eval") { // a script's text may have anything in it
		e.What, e.Remedy = "has answered "+strings.ToUpper(command)+" with a script's error", "Look for the error in that application's log."
		if !strings.Contains(reply, "script") { // some limiters refuse a call with redis.error_reply
			e.Cause = Harmless
		}
	}
	return e
}
