package policy

import (
	"unsafe"

	"github.com/cellserver/cellserver/internal/rule/notation"
)

// A Set is the content of a policy file. It never changes, and neither does anything in it. The zero
// Set has no policies.
type Set struct {
	Policies []*Policy // in the order of the file
	Plans    []string  // of all policies, in the order of the file
	Lines    []string  // canonical, without comments
	Digest   string    // of Lines
	Warnings []string  // about lines that are valid, but may be mistakes

	// HasCalendar says that a limit of some policy or plan follows the calendar.
	HasCalendar bool

	// Names has each limit's name once for its policy, however many plans have it.
	Names []Name

	policies map[string]*Policy
	plans    map[string]bool
}

// A Name is what the metrics call a limit.
type Name struct{ Policy, Limit string }

// A Policy is a list of limits, and the plans that vary it.
type Policy struct {
	Limits []*Limit // without a plan; there is at least one
	// BanSuffix follows an identity's prefix in the key of a ban; "" if no plan has a limit that bans.
	BanSuffix string
	// Concurrent says that its limits are on requests in flight. Otherwise none is.
	Concurrent bool
	memory     []unsafe.Pointer // the cache lines that a decision by Limits reads

	Name      string
	NameBytes []byte              // the same, for tickets
	plans     map[string][]*Limit // each with the limits that it inherits
	lines     []*Limit            // of the policy and of all its plans
	names     int                 // that the lines have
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

// Limit returns the limit with that name, in lower case, among limits, or else from any line of the
// policy. It returns nil if there is none.
func (p *Policy) Limit(limits []*Limit, name []byte) *Limit {
	l, _ := Named(limits, name)
	if l == nil {
		l, _ = Named(p.lines, name)
	}
	return l
}

// Named returns the limit with that name, in lower case, from a list, and its index; or nil and -1.
func Named(limits []*Limit, name []byte) (*Limit, int) {
	for i, l := range limits {
		if l.Name == string(name) {
			return l, i
		}
	}
	return nil, -1
}
