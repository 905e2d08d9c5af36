package policymemory

import (
	"cmp"
	"hash/maphash"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/lastanswer"
)

// Forever is the end of a block that has none.
const Forever = time.Duration(math.MaxInt64)

const (
	// planBytes has room for about 1,400 pairs of a policy and a plan.
	planBytes = 72 << 10

	// maxParsedRules is the number of sets of rules from which on the parsed ones are forgotten.
	maxParsedRules = 1024

	// freshTime is how long the rules of a plan need not be asked for again.
	freshTime = time.Second

	// maxQuestions is the number of plans from which on it is forgotten when they were asked for.
	maxQuestions = 4096

	// answerPriority is how long an answer that is not repeated keeps its precedence over newer ones.
	answerPriority = time.Hour
)

// A Caller is an identity in a policy, whose name is in lower case, and the plan that its call names.
type Caller struct{ ID, Policy, Plan string }

// An Answer is how an identity stood in a policy. The zero value is none.
type Answer[R any] struct {
	Asked        time.Duration
	Rules        *R            // nil if they are not known
	BlockedUntil time.Duration // the end of a block or ban
	Banned       bool          // that is the end of a ban
	Assigned     bool          // the rules are this identity's own, and must apply to no other
}

// Span implements lastanswer.Value.
func (a Answer[R]) Span() (asked, stale time.Duration) { return a.Asked, a.Asked + answerPriority }

// A Memory is safe for concurrent use.
type Memory[R any] struct {
	seed       maphash.Seed
	identities *lastanswer.Table[Answer[R]] // by identity and policy
	plans      *lastanswer.Table[Answer[R]] // by policy and plan; never an assigned one

	mu     sync.RWMutex
	parsed map[string]map[string]*R // by policy, and by their text in a reply
	sets   int                      // in parsed

	questionsMu sync.Mutex
	questions   map[uint64]time.Duration // by policy and plan: when they may next be asked for
}

// New returns a Memory whose answers take at most maxBytes.
func New[R any](maxBytes int) *Memory[R] {
	return &Memory[R]{
		seed:       maphash.MakeSeed(),
		identities: lastanswer.New[Answer[R]](maxBytes - planBytes),
		plans:      lastanswer.New[Answer[R]](planBytes),
		parsed:     map[string]map[string]*R{},
		questions:  map[uint64]time.Duration{},
	}
}

func (m *Memory[R]) identityHash(c Caller) uint64 {
	return maphash.Comparable(m.seed, [2]string{c.Policy, c.ID})
}

func (m *Memory[R]) planHash(c Caller) uint64 {
	return maphash.Comparable(m.seed, [2]string{c.Policy, strings.ToLower(c.Plan)})
}

// Recall returns the last answer for the identity. Unless that has assignments, its rules are those
// that are known of the plan, which may differ from that of its last call. The policy's own rules stand in
// if there are no others.
func (m *Memory[R]) Recall(c Caller) Answer[R] {
	last, _ := m.identities.Get(m.identityHash(c))
	if last.Rules == nil || !last.Assigned {
		plan, _ := m.plans.Get(m.planHash(c))
		last.Rules = cmp.Or(plan.Rules, last.Rules)
	}
	if last.Rules == nil && c.Plan != "" {
		own, _ := m.plans.Get(m.planHash(Caller{Policy: c.Policy}))
		last.Rules = own.Rules
	}
	return last
}

// Remember keeps an answer. When room is short, it prefers what the plan's rules cannot replace, and
// among that what no caller can bring about: a flood of bans does not push out a block.
func (m *Memory[R]) Remember(c Caller, last Answer[R]) {
	m.identities.Put(m.identityHash(c), last, last.rank())
	if !last.Assigned {
		m.RememberPlan(c, last.Asked, last.Rules)
	}
}

// RememberPlan keeps the rules that an identity without assignments has under c's policy and plan.
func (m *Memory[R]) RememberPlan(c Caller, asked time.Duration, rules *R) {
	// Callers may invent plans, so one that has come up before outranks a new one.
	hash, rank := m.planHash(c), float32(0)
	if c.Plan == "" {
		rank = 2
	} else if _, known := m.plans.Get(hash); known {
		rank = 1
	}
	m.plans.Put(hash, Answer[R]{Asked: asked, Rules: rules}, rank)
}

// ClaimQuestion reports whether its caller is to ask the store for a plan's rules, because they were neither
// told nor asked for within freshTime.
func (m *Memory[R]) ClaimQuestion(policy, plan string, now time.Duration) bool {
	hash := m.planHash(Caller{Policy: policy, Plan: plan})
	if last, known := m.plans.Get(hash); known && now < last.Asked+freshTime {
		return false
	}
	m.questionsMu.Lock()
	defer m.questionsMu.Unlock()
	if now < m.questions[hash] {
		return false
	}
	if len(m.questions) >= maxQuestions {
		clear(m.questions)
	}
	m.questions[hash] = now + freshTime
	return true
}

// PostponeQuestion makes ClaimQuestion false for a plan until an instant.
func (m *Memory[R]) PostponeQuestion(policy, plan string, until time.Duration) {
	m.questionsMu.Lock()
	defer m.questionsMu.Unlock()
	m.questions[m.planHash(Caller{Policy: policy, Plan: plan})] = until
}

// EndBan lifts the identity's ban, but not a block.
func (m *Memory[R]) EndBan(c Caller, now time.Duration) {
	hash := m.identityHash(c)
	if last, _ := m.identities.Get(hash); last.Banned {
		last.Asked, last.BlockedUntil, last.Banned = now, 0, false
		m.identities.Put(hash, last, last.rank())
	}
}

func (a Answer[R]) rank() float32 {
	switch {
	case a.BlockedUntil == Forever:
		return 3
	case a.Assigned:
		return 2
	case a.BlockedUntil > a.Asked:
		return 1
	}
	return 0
}

// Rules returns the policy's rules that have this text, and calls parse if they are new. So all
// identities on a plan share one copy, which must never change.
func (m *Memory[R]) Rules(policy string, text []byte, parse func() *R) *R {
	m.mu.RLock()
	rules := m.parsed[policy][string(text)]
	m.mu.RUnlock()
	if rules != nil {
		return rules
	}
	rules = parse()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.sets++; m.sets > maxParsedRules {
		m.sets = 1
		clear(m.parsed)
	}
	if m.parsed[policy] == nil {
		m.parsed[policy] = map[string]*R{}
	}
	m.parsed[policy][string(text)] = rules
	return rules
}

// AllRules returns the policy's rules that are known, under all plans and assignments.
func (m *Memory[R]) AllRules(policy string) []*R {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return slices.Collect(maps.Values(m.parsed[policy]))
}
