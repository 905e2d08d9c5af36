package engine

import (
	"math"
	"math/bits"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/keyspace"
)

// This file keeps small steps of windows and sliding counters from the AOF, for aof-slack-percent.
//
// A call is written only if it takes the usage across a multiple of its step, so no key needs a record
// of what was written. Each step is a multiple of all smaller ones. Hence the AOF lacks less than the
// largest step of the calls since the last write, however their counts have varied.

const (
	billion = 1_000_000_000
	// leastStep is the first step above 1, and each further one is twice the last. With 5, a
	// thousandth of 5,000 or 10,000 is a step.
	leastStep = 5
	// mostSlackBase keeps a number of tokens times a share within 64 bits.
	mostSlackBase = 1 << 33
)

// slack is the state of SetSlack.
type slack struct {
	share      uint64 // of a count, in billionths; 0: nothing is skipped
	untilNanos int64  // no counter with skipped calls lives beyond this
}

// SetSlack stops telling the sink of SkipShortLived of calls that only take tokens from a window or a
// sliding counter, as long as it lacks no more than that percentage of the limit's count. After a change
// to a lower one, TellSkipped has to make up for the past.
func (e *Engine) SetSlack(percent float64) {
	e.skip.slack.share = uint64(math.Round(percent * billion / 100))
	e.skip.chooseOthers(e.sinks)
}

// HasSlack reports whether the sink may lack calls because of SetSlack.
func (e *Engine) HasSlack() bool { return e.skip.slack.untilNanos > e.now }

// ForgetSlack says that the sink has got a new copy of all keys, so that TellSkipped need not make up
// for SetSlack.
func (e *Engine) ForgetSlack() { e.skip.slack.untilNanos = 0 }

// TellSlack tells the sink of one key, if it may lack calls because of SetSlack.
func (e *Engine) TellSlack(key Key) {
	if e.undo != nil {
		e.undo.retell(e, &key)
		return
	}
	if entry, v, live := e.findValue(&key); live && e.maybeHasSlack(v) {
		e.tellSink(key, v, e.toldLevel(entry.Use()))
	}
}

// maybeHasSlack reports whether a live value is of a kind that has slack, and ends early enough.
func (e *Engine) maybeHasSlack(v Value) bool {
	if v.IsTAT() {
		return v.TATNanos <= e.skip.slack.untilNanos
	}
	return v.ExpiryMillis <= e.skip.slack.untilNanos/nanosPerMilli+1 && limitstate.KindOf(v.Bytes) == limitstate.Sliding
}

// allows reports whether a limit's usage may go from before to after without a write.
//
// If the count can fall to LowestCount, the share is of that, or of the usage where that is more. A
// crash then gives back no more than the share of any count in between: a count below the usage leaves
// only as much to spend as the loss reaches below it. An unlimited rule has a count of a billion or
// more, and is measured by its usage alone.
func (s *slack) allows(limit *gcra.Limit, before, after int64) bool {
	base := limit.Count
	if limit.LowestCount > 0 || base >= billion {
		base = min(base, max(int64(limit.LowestCount), before), mostSlackBase)
	}
	most := uint64(base) * s.share / billion // tokens that may be lost, which a step may exceed by 1
	if most+1 < leastStep {
		return false
	}
	doublings := bits.Len64((most+1)/leastStep) - 1
	return uint64(before)/leastStep>>doublings == uint64(after)/leastStep>>doublings
}

// isSlackInWindow reports whether a call that has only added to a fixed window may go unwritten. The
// call that uses a window up is written, as is any beyond that.
func (e *Engine) isSlackInWindow(limit *gcra.Limit, quantity int64, decision *gcra.Decision) bool {
	used := limit.Count - decision.Remaining
	return decision.Remaining > 0 && e.skip.slack.allows(limit, used-quantity, used)
}

// isSlackInCounter is the same for e.change and a sliding counter. The first call in a window is written
// if the window before had any, so that only one of the two can lack calls.
func (e *Engine) isSlackInCounter(key *Key, entry keyspace.StringEntry, limit *gcra.Limit) bool {
	if limit.Kind != gcra.Sliding || e.skip.slack.share == 0 {
		return false
	}
	var old []byte
	if e.lives(entry) {
		if old = e.strings[key.DB].Data(entry); *entry.Value() != TATValue(e.change.EndNanos).ExpiryMillis {
			return false // a client has set the expiry
		}
	}
	before, after, ok := limitstate.SlidingGrowth(old, e.change.Value)
	return ok && e.skip.slack.allows(limit, before, after)
}

// noteSlack counts a call that was skipped, and whose counter ends then.
func (e *Engine) noteSlack(endNanos int64) {
	e.stats.Skipped++
	e.skip.slack.untilNanos = max(e.skip.slack.untilNanos, endNanos)
}
