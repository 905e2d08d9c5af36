package limiter

import (
	"hash/maphash"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/lastanswer"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file remembers what the store has said about policies. What was left of each limit is in
// Limiter.answers, as for other limits.

const (
	forever = time.Duration(math.MaxInt64)

	// planBytes has room for about 1,400 pairs of a policy and a plan.
	planBytes = 72 << 10

	// maxParsedRules is the number of sets of rules from which on the parsed ones are forgotten.
	maxParsedRules = 1024

	// answerPriority is how long an answer that is not repeated keeps its precedence over newer ones.
	answerPriority = time.Hour
)

// A policyAnswer is how an identity stood in a policy. The zero value is none.
type policyAnswer struct {
	asked        time.Duration
	rules        *policyRules  // nil if they are not known
	blockedUntil time.Duration // the end of a block or ban
	assigned     bool          // the rules are this identity's own, and must apply to no other
}

// Span implements lastanswer.Value.
func (a policyAnswer) Span() (asked, stale time.Duration) { return a.asked, a.asked + answerPriority }

// policyRules are the enforced limits of a policy, of which an exempt identity has none. They are
// shared and never change.
type policyRules struct {
	limits     []policyLimit
	longest    int  // index of the limit whose tokens count longest
	unreadable bool // one has a rule that only a later version knows, and so no Count
}

type policyLimit struct {
	Limit
	rule rule
	text string
}

// A policyMemory is safe for concurrent use, and bounded.
type policyMemory struct {
	seed       maphash.Seed
	identities *lastanswer.Table[policyAnswer] // by identity and policy
	plans      *lastanswer.Table[policyAnswer] // by policy and plan; never an assigned one

	mu     sync.RWMutex
	parsed map[string]*policyRules // by their text in a reply
}

func newPolicyMemory(maxBytes int) *policyMemory {
	return &policyMemory{
		seed:       maphash.MakeSeed(),
		identities: lastanswer.New[policyAnswer](maxBytes - planBytes),
		plans:      lastanswer.New[policyAnswer](planBytes),
		parsed:     map[string]*policyRules{},
	}
}

func (m *policyMemory) hash(policy, other string) uint64 {
	return maphash.Comparable(m.seed, [2]string{policy, other})
}

func (m *policyMemory) planHash(p *policyCall) uint64 { return m.hash(p.Name, strings.ToLower(p.Plan)) }

// recall returns the last answer for the call's identity, or else the rules of its plan.
func (m *policyMemory) recall(p *policyCall) policyAnswer {
	last, _ := m.identities.Get(m.hash(p.Name, p.id))
	if last.rules == nil {
		plan, _ := m.plans.Get(m.planHash(p))
		last.rules = plan.rules
	}
	return last
}

// remember keeps p.last. When room is short, it prefers what the plan's rules cannot replace, and
// among that what no caller can bring about: a flood of bans does not push out a block.
func (m *policyMemory) remember(p *policyCall) {
	var rank float32
	switch {
	case p.last.blockedUntil == forever:
		rank = 3
	case p.last.assigned:
		rank = 2
	case p.last.blockedUntil > p.last.asked:
		rank = 1
	}
	m.identities.Put(m.hash(p.Name, p.id), p.last, rank)
	if p.last.assigned {
		return
	}
	// Callers may invent plans, so one that has come up before outranks a new one.
	hash, rank := m.planHash(p), 0
	if _, known := m.plans.Get(hash); known {
		rank = 1
	}
	m.plans.Put(hash, policyAnswer{asked: p.last.asked, rules: p.last.rules}, rank)
}

// parse returns the rules of a policy's limits in a reply.
func (m *policyMemory) parse(policy string, limits []*store.PolicyLimit) *policyRules {
	key := append(make([]byte, 0, 256), policy...)
	for _, limit := range limits {
		for _, text := range [...]string{limit.Name, limit.Rule, limit.Fail} {
			key = append(append(key, '\n'), text...)
		}
	}
	m.mu.RLock()
	rules := m.parsed[string(key)]
	m.mu.RUnlock()
	if rules != nil {
		return rules
	}
	rules = parsePolicyRules(policy, limits)
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.parsed) == maxParsedRules {
		clear(m.parsed)
	}
	m.parsed[string(key)] = rules
	return rules
}

func parsePolicyRules(policy string, limits []*store.PolicyLimit) *policyRules {
	rules := &policyRules{limits: make([]policyLimit, len(limits))}
	for i, limit := range limits {
		lim, err := ParseRule(limit.Rule)
		lim.Name = policy + "/" + limit.Name
		lim.OnFailure = FailureMode(max(slices.Index(failureModeWords, limit.Fail), 0))
		if rules.limits[i] = (policyLimit{Limit: lim, text: limit.Rule}); err != nil {
			rules.unreadable = true
			continue
		}
		lim.setDefaults()
		rules.limits[i].rule = lim.storeRule(whole)
		if rules.limits[i].rule.span() > rules.limits[rules.longest].rule.span() {
			rules.longest = i
		}
	}
	return rules
}
