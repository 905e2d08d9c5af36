package policy

import (
	"strings"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/notation"
	"github.com/cellserver/cellserver/resp"
)

// A Set is the content of a policy file. It never changes, and neither does anything in it. The zero
// Set has no policies.
type Set struct {
	Policies []*Policy // in the order of the file
	Plans    []string  // of all policies, in the order of the file
	Lines    []string  // canonical, without comments
	Digest   string    // of Lines
	Warnings []string  // about lines that are valid, but may be mistakes

	// Names has each limit's name once for its policy, however many plans have it.
	Names []Name

	policies map[string]*Policy
	plans    map[string]bool
}

// A Name is what the metrics call a limit.
type Name struct{ Policy, Limit string }

// A Policy is a list of limits, and the plans that vary it.
type Policy struct {
	Name   string
	Limits []*Limit // without a plan; there is at least one
	// BanSuffix follows an identity's prefix in the key of a ban; "" if no plan has a limit that bans.
	BanSuffix string

	plans map[string][]*Limit // each with the limits that it inherits
	lines []*Limit            // of the policy and of all its plans
	names int                 // that the lines have
}

// A Limit is one line of the file, or an override of one.
type Limit struct {
	Policy, Plan, Name string
	Rule               notation.Rule
	Ban                time.Duration // 0: a refusal bans nobody
	Shadow             bool
	Fail               string // local, open or closed
	IsOverride         bool

	// These follow from the fields above.
	Arguments gcra.Limit // Rule, as the engine takes it
	KeySuffix string     // follows an identity's prefix in the key of its counter
	Reply     []byte     // Policy, Name, Rule and Fail, as four strings of RESP
	Index     int        // in Set.Names
}

// complete sets the fields that follow from the rule.
func (l *Limit) complete() {
	l.Arguments = l.Rule.Limit()
	l.Arguments.SolePeriod = true
	l.KeySuffix = ":" + l.Policy + ":" + l.Name + ":" + shapeOf(l.Rule)
	var w resp.Writer
	for _, field := range []string{l.Policy, l.Name, l.Rule.String(), l.Fail} {
		w.BulkString(field)
	}
	l.Reply = w.Buf
}

// String returns the limit as a canonical line of the file.
func (l *Limit) String() string {
	words := []string{l.Policy, l.Name, l.Rule.String()}
	if l.Plan != "" {
		words[0] += ":" + l.Plan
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

// lookUp finds a name in any case. It allocates nothing for one in lower case.
func lookUp[V any](names map[string]V, name []byte) (v V, found bool) {
	if v, found = names[string(name)]; !found && len(name) <= maxNameBytes {
		v, found = names[notation.Lower(string(name))]
	}
	return v, found
}

// Policy returns the policy with that name, or nil.
func (s *Set) Policy(name []byte) *Policy {
	p, _ := lookUp(s.policies, name)
	return p
}

// HasPlan reports whether any policy has the plan.
func (s *Set) HasPlan(name []byte) bool {
	_, found := lookUp(s.plans, name)
	return found
}

// Plan returns the limits under a plan, or nil if the policy lacks it.
func (p *Policy) Plan(name []byte) []*Limit {
	limits, _ := lookUp(p.plans, name)
	return limits
}

// Lines returns the limits of the policy and of all its plans.
func (p *Policy) Lines() []*Limit { return p.lines }

// Named returns the limit with that name, in lower case, from a list, and its index; or nil and -1.
func Named(limits []*Limit, name []byte) (*Limit, int) {
	for i, l := range limits {
		if l.Name == string(name) {
			return l, i
		}
	}
	return nil, -1
}
