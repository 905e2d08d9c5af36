package health

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/cellserver/cellserver/internal/server/problem"
)

// The codes of the replies that are not simply failures.
const (
	Moved, Ask    = "MOVED", "ASK"
	NoScript      = "NOSCRIPT"
	WrongPassword = "WRONGPASS"
	OutOfMemory   = "OOM"
)

// remedies has the codes that the server's own errors begin with.
var remedies = map[string]string{
	"ERR":         "Correct the call in that client.",
	"NOAUTH":      "Give that client a password, or the right one if its login was refused.",
	"NOPERM":      "If that user should have the permission, add +COMMAND or a pattern for the key. ACL LOG says which is missing.",
	NoScript:      "No client loads this script. Restart one process of that application.",
	"WRONGTYPE":   "Give each limit a key of its own, or delete the key that holds something else.",
	"CROSSSLOT":   "Give the keys or callers of one call a common {hash tag}.",
	"EXECABORT":   "Correct the command in that transaction that was refused.",
	WrongPassword: "",
	Moved:         "",
	Ask:           "",
	"READONLY":    "Connect that client to the master.",
	OutOfMemory:   "Give the server more memory, and raise maxmemory if you have set it.",
	"BUSY":        "Find the script with SLOWLOG GET, or end it with SCRIPT KILL.",
	"TRYAGAIN":    "If nobody is moving slots, end the move with redis-cli --cluster fix.",
	"NOREPLICAS":  "Start its replicas.",
	"MISCONF":     "Make room on its disk, or repair it.",
	"LOADING":     "Wait until it has loaded its data.",
	"CLUSTERDOWN": "Start or reconnect the missing nodes.",
	"MASTERDOWN":  "Start or reconnect its master.",
}

var codes = func() map[string]string {
	same := map[string]string{}
	for code := range remedies {
		same[code] = code
	}
	return same
}()

// Code returns the code of an error reply without its '-'. It allocates nothing, and never returns a
// word that a client has chosen: any other code becomes "an error".
func Code[Text string | []byte](reply Text) string {
	if problem.IsOutOfMemory(reply) {
		return OutOfMemory
	}
	end := 0
	for end < len(reply) && 'A' <= reply[end] && reply[end] <= 'Z' {
		end++
	}
	return cmp.Or(codes[string(reply[:end])], "an error")
}

// ErrorOfReply describes an error reply to a command. reply is "" if it must not be quoted.
func ErrorOfReply(command, code, reply string) Error {
	answered := "has answered " + strings.ToUpper(strings.ReplaceAll(command, "|", " ")) + " with "
	e := Error{
		Kind: "errors", What: answered + code, Page: "docs/operate/troubleshooting.md#error-replies",
		Remedy: strings.ReplaceAll(cmp.Or(remedies[code], remedies["ERR"]), "+COMMAND", "+"+command),
	}
	if firstSentence, _, _ := strings.Cut(strings.TrimSpace(reply), ". "); firstSentence != "" {
		e.Verbatim = fmt.Sprintf("%s%.120q", answered, firstSentence)
	}
	switch code {
	case "NOAUTH":
		e.Kind = "login"
	case OutOfMemory:
		e.Page = problem.FullPage
	case Moved:
		e.What += ", which only a cluster client follows,"
	}
	return e
}
