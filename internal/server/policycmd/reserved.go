package policycmd

import (
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/slot"
)

// ticketsAtOnce is how many tickets are read or rewritten in one step, which then takes 0.1 to 0.3 ms.
const ticketsAtOnce = 256

// CallerHash returns the number by which tickets name a caller.
func CallerHash(id []byte) uint64 { return xxhash.Sum64(id) }

// A Tally adds up, for CL.USAGE, how many tokens the settlements of an identity's open tickets can still
// give back. A ticket that is open from its first step to its last counts once.
type Tally struct {
	service *Service
	prefix  engine.Key
	slot    int
	caller  uint64
	cursor  uint64
	record  limitstate.Record
	sums    []reservedSum
}

// A reservedSum is the part of a Tally for one counter.
type reservedSum struct {
	policy, counter string
	limit           *gcra.Limit // nil: this node cannot read the counter's name
	resetNanos      int64
	tokens          int64
}

// NewTally begins a Tally. It needs no shard.
func (s *Service) NewTally(db int, id []byte) *Tally {
	return &Tally{service: s, prefix: s.shards.Key(db, policy.AppendPrefix(nil, id)), slot: slot.Of(id), caller: CallerHash(id)}
}

// Step reads some tickets, and reports whether they were the last. The caller has the identity's shard.
func (t *Tally) Step() (done bool) {
	e, _ := t.service.on(&t.prefix)
	r := &t.record
	t.cursor = e.ScanTickets(t.prefix.DB, t.slot, t.caller, t.cursor, ticketsAtOnce, func(_ []byte, v engine.Value) {
		_ = r.Decode(v.Bytes) // another value has no holds
		for i := range r.Holds {
			h := &r.Holds[i]
			triple := &r.Triples[h.Triple]
			if triple.Caller != t.caller || len(triple.Policy) == 0 {
				continue
			}
			if sum := t.sumOf(triple.Policy, h.Counter); sum.limit != nil && r.AtNanos > sum.resetNanos {
				tokens := h.Refundable(sum.limit, r.AtNanos, e.Now())
				sum.tokens = min(sum.tokens, math.MaxInt64-tokens) + tokens
			}
		}
	})
	return t.cursor == 0
}

func (t *Tally) sumOf(policyName, counter []byte) *reservedSum {
	for i := range t.sums {
		if sum := &t.sums[i]; sum.policy == string(policyName) && sum.counter == string(counter) {
			return sum
		}
	}
	_, w := t.service.on(&t.prefix)
	sum := reservedSum{policy: string(policyName), counter: string(counter), limit: w.resolver.OfCounter(counter)}
	sum.resetNanos = t.service.resetTime(&t.prefix, sum.policy)
	t.sums = append(t.sums, sum)
	return &t.sums[len(t.sums)-1]
}

// reserved returns the result for the i-th limit of a call. It makes the call's Tally, unless it has one.
func (s *Service) reserved(call *Call, c *Check, i int) int64 {
	if call.Tally == nil {
		call.Tally = s.NewTally(call.Key.DB, call.Args[1])
		for !call.Tally.Step() {
		}
	}
	for _, sum := range call.Tally.sums {
		// A reset between two steps has made the sum void.
		if sum.policy == c.parts[0].policy.Name && sum.counter == string(c.limits[i].Counter) &&
			sum.resetNanos == s.resetTime(&c.key, sum.policy) {
			return sum.tokens
		}
	}
	return 0
}
