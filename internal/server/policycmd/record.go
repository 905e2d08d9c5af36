package policycmd

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// This file writes the log of changes, which is part of the server log:
//
//	CL.ASSIGN "acme" by "support" from 10.0.0.7:51234: plan: free -> pro

// A Client is who has sent a command.
type Client interface {
	// Who returns the name of the ACL user, and the client's address.
	Who() (user, address string)
}

// maxLoggedBytes is the longest identity that the libraries send without hashing it.
const maxLoggedBytes = 1024

// record logs the changes that a command has made, in one line. It does so before the reply leaves, so
// that a crash cannot lose the line of a change that was answered.
func (s *Service) record(command string, call Call, changes []string) {
	e, _ := s.on(&call.Key)
	logAfterwards(e, s.log.Notice, command+" "+describeCall(call)+": "+strings.Join(changes, "; "))
}

func describeCall(call Call) string {
	id := call.Args[1]
	text := strconv.Quote(string(id[:min(len(id), maxLoggedBytes)]))
	if len(id) > maxLoggedBytes {
		text += "..."
	}
	if call.Key.DB != 0 {
		text += " in database " + strconv.Itoa(call.Key.DB)
	}
	user, address := call.Client.Who()
	return fmt.Sprintf("%s by %q from %s", text, user, address)
}

// describeChanges returns the old and the new value of each assignment that differs.
func describeChanges(before, after policy.Assignments) (changes []string) {
	find := func(as policy.Assignments, a limitstate.Assignment) string {
		if i := slices.IndexFunc(as, func(b limitstate.Assignment) bool { return policy.TakesPlaceOf(a, b) }); i >= 0 {
			return describeValue(as[i])
		}
		return none
	}
	for i, a := range slices.Concat(before, after) {
		old, updated := find(before, a), find(after, a)
		if old != updated && (i < len(before) || old == none) {
			changes = append(changes, describeSubject(a.Subject)+": "+old+" -> "+updated)
		}
	}
	return changes
}

// none stands for a missing assignment. No name of a plan has parentheses.
const none = "(none)"

func describeSubject(subject []byte) string {
	switch kind, policyName, limit := policy.Describe(subject); {
	case kind == "":
		return strconv.Quote(string(subject))
	case policyName == nil:
		return kind
	default:
		return kind + " " + quoteOdd(policyName) + " " + quoteOdd(limit)
	}
}

func describeValue(a limitstate.Assignment) string {
	text := "yes"
	if len(a.Value) > 0 {
		text = quoteOdd(policy.ShownValue(a))
	}
	if a.EndMillis != limitstate.Lasting {
		text += " until " + describeTime(a.EndMillis)
	}
	return text
}

func describeTime(unixMillis int64) string {
	return time.UnixMilli(unixMillis).UTC().Format("2006-01-02T15:04:05.999Z")
}

// quoteOdd returns a stored name or rule as it is, unless it has characters that need an escape. A client
// can store any bytes with SET.
func quoteOdd(text []byte) string {
	if quoted := strconv.Quote(string(text)); len(quoted) != len(text)+len(`""`) {
		return quoted
	}
	return string(text)
}
