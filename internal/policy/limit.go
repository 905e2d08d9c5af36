package policy

import (
	"strings"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/notation"
)

// A Limit is one line of the file, or what assignments make of one. What a decision reads comes first.
type Limit struct {
	Ban          time.Duration // 0: a refusal bans nobody
	Shadow       bool
	NeverRefuses bool // it is a shadow, or unlimited
	IsAssigned   bool // an override, a billing day or an extra has changed it
	IsOverride   bool
	Concurrent   bool       // as in Rule
	StemBytes    uint8      // the length of Stem
	Index        int        // in Set.Names; NoIndex for a rule that a call has given
	Arguments    gcra.Limit // Rule and Extra, as the engine takes them
	KeySuffix    string     // follows an identity's prefix in the key of its counter
	Reply        string     // what never changes in its part of a reply: the head, then policy, name, rule, failure mode and shadow

	Policy, Plan, Name string
	Rule               notation.Rule
	Extra              int64  // added to the count of Rule
	Fail               string // local, open or closed

	Lease   time.Duration // of a place, if the limit is Concurrent
	Counter []byte        // names the counter in a ticket: KeySuffix without the policy, or a call's rule

	Edit Edit // from Set.Succeed; an override has none
}

// NoIndex is the Index of a limit that is in no policy.
const NoIndex = -1

// defaultLease is that of a limit on requests in flight whose lines name none.
const defaultLease = time.Minute

// complete sets the fields that follow from the rule. KeySuffix and Reply are one piece of memory.
func (l *Limit) complete() {
	rule := l.Rule
	if l.Extra > 0 {
		rule = rule.WithCount(rule.Count + l.Extra)
	}
	l.NeverRefuses, l.Arguments = l.Shadow || rule.Unlimited, rule.Limit()
	l.Arguments.SolePeriod, l.Concurrent = true, rule.Concurrent
	stem := ":" + l.Policy + ":" + l.Name + ":"
	suffix := stem + shapeOf(l.Rule)
	l.StemBytes = uint8(len(stem))
	both := string(l.appendReply([]byte(suffix), rule))
	l.KeySuffix, l.Reply = both[:len(suffix)], both[len(suffix):]
	l.Counter = []byte(suffix[len(":")+len(l.Policy):])
}

// Stem returns the part of KeySuffix that is the same under any rule.
func (l *Limit) Stem() string { return l.KeySuffix[:l.StemBytes] }

// String returns the limit as a canonical line of the file.
func (l *Limit) String() string {
	words := []string{l.owner(), l.Name, l.Rule.Stored()}
	if l.Concurrent {
		words = append(words, "lease", notation.FormatDuration(l.Lease))
	}
	if l.Ban > 0 {
		words = append(words, "ban", notation.FormatDuration(l.Ban))
	}
	if l.Shadow {
		words = append(words, "shadow")
	}
	if l.Fail != "local" {
		words = append(words, "fail", l.Fail)
	}
	return strings.Join(words, " ")
}
