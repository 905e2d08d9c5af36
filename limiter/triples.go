package limiter

import (
	"bytes"
	"math/bits"
	"slices"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/internal/rule/notation"
	"github.com/cellserver/cellserver/limiter/internal/account"
	"github.com/cellserver/cellserver/limiter/internal/outbox"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file turns a request's rules and policies into the triples of CL.MCHECK, CL.RESERVE and CL.SETTLE,
// and reads what their replies say of the rules.

// fitsTriple reports whether a triple can express the limit. The store keeps keys that begin with "cl:{"
// for policies.
func fitsTriple(s *Status, it *item) bool {
	return !s.Lease && s.Split <= 1 && it.rule.Capacity() > 0 && !bytes.HasPrefix(it.key, []byte("cl:{"))
}

// notationOf returns the text of the rule that CL.PTHROTTLE would get, so without its reserve.
func notationOf(r rule) string {
	n := notation.Rule{Count: r.Count, Burst: r.Capacity(), Period: r.Period(), Calendar: r.Calendar, Window: r.Window, Kind: r.Kind}
	if r.Window {
		n.Count = n.Burst
	}
	return n.String()
}

func millis(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// triplesCommand returns a call of a command that begins with words, and goes on with the Tokens of triples.
func (r *remote) triplesCommand(triples []triple, words ...string) *store.Call {
	return outbox.WithTriples(r.client.NewCall(words...), triples)
}

func (r *request) has(position uint8) bool { return r.members&(1<<position) != 0 }

// tripleAt returns the index among the request's triples of the limit or policy at a position.
func (r *request) tripleAt(position uint8) int {
	return bits.OnesCount64(r.members & (1<<position - 1))
}

// newTriples returns the request's triples in the order of the call, each at its Cost.
func (r *request) newTriples() []triple {
	triples := make([]triple, r.rules+len(r.policies))
	for i := range r.rules {
		s, it := &r.Limits[i], &r.items[i]
		c := charge{Name: s.Name, Key: string(it.key), Rule: it.rule, Tokens: s.Cost}
		triples[r.tripleAt(s.position)] = triple{Charge: c, Limit: notationOf(it.rule), Estimate: s.Cost}
	}
	for i := range r.policies {
		p := &r.policies[i]
		c := p.charge(p.Cost, r.start, r.start, true)
		triples[r.tripleAt(p.position)] = triple{Charge: c, Limit: p.inTriple(), Estimate: p.Cost}
	}
	return triples
}

// readRules fills in the status of the request's rules. checking says that the command was no settlement.
func (r *request) readRules(limits []store.PolicyLimit, decisive *store.PolicyLimit, checking, allowed bool) {
	for i := range r.rules {
		s, it := &r.Limits[i], &r.items[i]
		at := slices.IndexFunc(limits, func(limit store.PolicyLimit) bool { return limit.Triple == r.tripleAt(s.position) })
		if at < 0 {
			continue
		}
		limit := &limits[at]
		if limit == decisive {
			r.Decisive = i
		}
		answer, need := parseReply(limit.Figures[:], time.Millisecond), int64(0)
		s.Source, s.Exceeded = SourceStore, answer.first != 0
		s.setRemaining(answer.remaining)
		s.RetryAfter, s.ResetAfter = answer.retryAfter, answer.resetAfter
		if checking {
			if need = s.Cost; allowed {
				s.account.Record(account.InStore, s.Cost, answer.period(it.rule, r.start))
			} else if s.Exceeded {
				r.rememberRefusal(i, answer)
			}
		}
		r.remember(it.wholeHash, &s.Limit, it.rule, answer, need, r.start)
	}
}
