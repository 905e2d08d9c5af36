package limiter

import (
	"errors"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/backlog"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file sends CL.SETTLE until it has an answer.

type (
	settlement = backlog.Settlement
	triple     = backlog.Triple
)

const (
	// resendTime is how long a settlement is sent again after its first write of unknown fate. The store
	// remembers it for twice as long, so that it still knows a last repetition that stalls.
	resendTime = time.Minute
	settledTTL = 2 * resendTime

	// idResendTime and idTTL take their place for a charge with an ID.
	idResendTime = 24 * time.Hour
	idTTL        = 3 * 24 * time.Hour

	// probeTicket is that of the settlements of 0 which try the store.
	probeTicket = "probe"
)

func ignoreReply(*store.Call, []int64) {}

func millis(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// triplesCommand returns a call of a command that begins with words, and goes on with the Tokens of triples.
func (r *remote) triplesCommand(triples []triple, words ...string) *store.Call {
	call := r.client.NewCall()
	call.Args, call.Triples, call.Policy = append(call.Args, words...), len(words), true
	for i := range triples {
		t := &triples[i]
		call.Args = append(call.Args, t.Key, t.Limit, strconv.FormatInt(t.Tokens, 10))
	}
	return call
}

func (r *charger) startSettlement(s *settlement, admission store.Admission) *store.Call {
	ttl := settledTTL
	if s.HasID {
		ttl = idTTL
	}
	call := r.triplesCommand(s.Triples, "CL.SETTLE", s.Ticket, millis(ttl), millis(r.now()-s.EndedAt))
	call.Admission = admission
	call.Start()
	return call
}

// settle sends a settlement unless the store is known to fail, and passes the reply to read. After an
// error the settlement is kept, or has been reported as dropped.
func (r *charger) settle(s *settlement, timeout time.Duration, read func(*store.Call, []int64)) error {
	sent := r.now()
	return r.awaitSettlement(s, r.startSettlement(s, store.IfAnswering), sent, sent+timeout, read)
}

// awaitSettlement waits for a call that was started after sent, and releases it.
func (r *charger) awaitSettlement(
	s *settlement, call *store.Call, sent, deadline time.Duration, read func(*store.Call, []int64),
) error {
	defer call.Release()
	integers, err := r.wait(r.lifetime, call, deadline, store.PolicyIntegers)
	for i := range s.Triples {
		if t := &s.Triples[i]; t.Policy == "" && t.Tokens < t.Estimate {
			r.refunded(t.Charge)
		}
	}
	switch {
	case err == nil:
		read(call, integers)
	case errors.Is(err, ErrUnsupported) && !s.HasID && !s.InDoubt:
		for _, t := range s.Triples {
			r.backlog.Keep(s.Difference(t))
		}
	case call.Written() && store.Permanent(err):
		r.settlements.Drop(s, err)
	default:
		if call.Unanswered() && !s.HasID {
			s.MayHaveArrived(sent + resendTime)
		}
		r.settlements.Keep(s)
	}
	return policyError(err)
}

// flushSettlements sends those that are kept, until none is left or a batch of them gets nowhere.
func (r *charger) flushSettlements() {
	for more := true; more; {
		ready, sent := r.takeAnswered(r.settlements.Peek(flushBatch)), r.now()
		calls := make([]*store.Call, len(ready))
		for i, s := range ready {
			calls[i] = r.startSettlement(s, store.Always)
		}
		more = false
		for i, s := range ready {
			err := r.awaitSettlement(s, calls[i], sent, sent+r.longTimeout, ignoreReply)
			more = more || err == nil
		}
	}
}

// takeAnswered takes those settlements whose master has just answered a probe. A real one must not try
// the store, since its first write without a reply leaves it only resendTime.
func (r *charger) takeAnswered(peeked []settlement) (ready []*settlement) {
	probes := make([]*store.Call, len(peeked))
	for i, s := range peeked {
		s.Triples[0].Tokens = 0
		probes[i] = r.triplesCommand(s.Triples, "CL.SETTLE", probeTicket, "1", "0")
		probes[i].Admission = store.UnlessSilent
		probes[i].Start()
	}
	deadline := r.now() + r.longTimeout
	for i, probe := range probes {
		_, err := r.wait(r.lifetime, probe, deadline, store.PolicyIntegers)
		// A store that is full refuses the probe, but settles an open ticket, which frees memory.
		if err == nil || probe.Written() && (store.Permanent(err) || store.Replied(err, "OOM")) {
			if s := r.settlements.Take(&peeked[i]); s != nil {
				ready = append(ready, s)
			}
		}
		probe.Release()
	}
	return ready
}
