package policy

import (
	"strings"
	"time"
	"unsafe"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/notation"
	"github.com/cellserver/cellserver/internal/prefetch"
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
	Limits []*Limit // without a plan; there is at least one
	// BanSuffix follows an identity's prefix in the key of a ban; "" if no plan has a limit that bans.
	BanSuffix string
	memory    []unsafe.Pointer // the cache lines that a decision by Limits reads

	Name  string
	plans map[string][]*Limit // each with the limits that it inherits
	lines []*Limit            // of the policy and of all its plans
	names int                 // that the lines have
}

// Prefetch begins to load what a decision by the policy's own limits will read. Among many policies,
// and beside a large table, it is seldom in the processor's cache.
func (p *Policy) Prefetch() { prefetch.All(p.memory) }

// findMemory lists the cache lines for Prefetch.
func (p *Policy) findMemory() {
	add := func(start unsafe.Pointer, size int) {
		const lineBytes = 64
		for at := 0; at < size; at += lineBytes - int((uintptr(start)+uintptr(at))%lineBytes) {
			p.memory = append(p.memory, unsafe.Add(start, at))
		}
	}
	add(unsafe.Pointer(&p.Limits[0]), 1)
	for _, l := range p.Limits {
		add(unsafe.Pointer(l), int(unsafe.Offsetof(l.Policy)))
		add(unsafe.Pointer(unsafe.StringData(l.KeySuffix)), len(l.KeySuffix)+len(l.Reply))
	}
}

// A Limit is one line of the file, or what assignments make of one. What a decision reads comes first.
type Limit struct {
	Ban          time.Duration // 0: a refusal bans nobody
	Shadow       bool
	NeverRefuses bool // it is a shadow, or unlimited
	IsAssigned   bool // an override, a billing day or an extra has changed it
	IsOverride   bool
	Index        int        // in Set.Names
	Arguments    gcra.Limit // Rule and Extra, as the engine takes them
	KeySuffix    string     // follows an identity's prefix in the key of its counter
	Reply        string     // what never changes in its part of a reply: the head, policy, name, rule, failure mode and shadow

	Policy, Plan, Name string
	Rule               notation.Rule
	Extra              int64  // added to the count of Rule
	Fail               string // local, open or closed
}

// replyElements is the length of a limit's array in the reply to CL.CHECK.
const replyElements = 12

// complete sets the fields that follow from the rule. KeySuffix and Reply are one piece of memory.
func (l *Limit) complete() {
	rule, fail := l.Rule, l.Fail
	if l.Extra > 0 {
		rule = rule.WithCount(rule.Count + l.Extra)
	}
	l.NeverRefuses, l.Arguments = l.Shadow || rule.Unlimited, rule.Limit()
	l.Arguments.SolePeriod = true

	// Released clients cannot read a rule of 0 or unlimited, so replies have the nearest that they can.
	// In an outage they would admit a call under a rule of 1, unless it fails closed.
	if rule.Unlimited = false; rule.Count == 0 {
		if rule = rule.WithCount(1); fail == "local" {
			fail = "closed"
		}
	}
	w := resp.Writer{Buf: []byte(":" + l.Policy + ":" + l.Name + ":" + shapeOf(l.Rule))}
	suffixBytes := len(w.Buf)
	w.Array(replyElements)
	for _, field := range []string{l.Policy, l.Name, rule.String(), fail} {
		w.BulkString(field)
	}
	if l.NeverRefuses {
		w.Int(1)
	} else {
		w.Int(0)
	}
	both := string(w.Buf)
	l.KeySuffix, l.Reply = both[:suffixBytes], both[suffixBytes:]
}

// String returns the limit as a canonical line of the file.
func (l *Limit) String() string {
	words := []string{l.Policy, l.Name, l.Rule.Stored()}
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
