package engine

import (
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine/topk"
)

// This file remembers which keys have been refused, allowed and charged the most lately. Refusals are counted one by one, unless they
// come in a flood, which is to cost the server no more than it must. Of the calls that are allowed only a sample is counted, so that
// they pay next to nothing for it: one token in 128 or so decides which key is counted, and stands for the others.

// A Ranking is what keys are ranked by.
type Ranking int

// The rankings.
const (
	ByRefusals Ranking = iota // limits that refused a call
	ByCalls                   // limits that let a call pass, estimated
	ByTokens                  // the tokens that these took, estimated
	rankings                  // how many there are
)

// The gaps from one sample to the next are random, as clients may ask for their keys in a fixed order, and evenly spread from 1 on.
const (
	maxGap  = 256 // tokens that were allowed; a power of two, like the next
	meanGap = (1 + maxGap) / 2.0

	refusalsToCount = 64 // at one instant, before samples have to do: as long as one pass of the caller lasts
	maxRefusalGap   = 16
	meanRefusalGap  = (1 + maxRefusalGap) / 2.0

	largeToCount = 4  // calls of maxGap tokens or more at one instant, before samples have to do
	meanLargeGap = 64 // in calls of their usual size
)

// sampler chooses the tokens that are counted.
type sampler struct {
	left int64 // tokens until the next sample, 1 or more between calls
	dice uint64

	refusedNs    int64                       // the instant of the last refusal,
	refusals     int                         // how many there were at that time,
	refusalsLeft int64                       // and how many are left until the next sample
	ranks        *[rankings]topk.Sketch      // 100 kB; nil: nothing was counted yet
	limits       *[topk.Places]refusingLimit // by the place in ByRefusals; nil: nothing was refused yet

	largeNs     int64   // the instant of the last large call,
	large       int     // how many there were at that time,
	largeTokens float64 // and the tokens of the first largeToCount

	maxWaitMillis int64                  // of the CL.SCHEDULE that is being decided
	tellEach      func(refusal *Refusal) // see TellEachRefusal
	told          Refusal                // a copy, or the keys and limits of all calls would escape to the heap
}

// A refusingLimit is the limit of a key's last counted refusal.
type refusingLimit struct {
	limit         gcra.Limit
	isKnown       bool
	maxWaitMillis int64
}

// RefusingLimit returns the limit that has last refused a key which Top(ByRefusals) has just returned.
// A limit on permits has only a Count. A name of RankRefusal has no limit.
func (e *Engine) RefusingLimit(entry topk.Entry) (limit gcra.Limit, ok bool) {
	last := e.sampler.limits[entry.Place]
	return last.limit, last.isKnown
}

// RefusedWaitMillis returns how long the call of RefusingLimit would have waited, which is 0 unless it
// was one of Schedule.
func (e *Engine) RefusedWaitMillis(entry topk.Entry) int64 {
	return e.sampler.limits[entry.Place].maxWaitMillis
}

// A Refusal is one limit's refusal of a call, or a name of RankRefusal, which has no limit.
type Refusal struct {
	Key      Key
	Limit    gcra.Limit
	HasLimit bool
}

// TellEachRefusal sets a function, or nil, that gets all that the ranking ByRefusals may only sample. It
// must not keep its argument.
func (e *Engine) TellEachRefusal(tell func(refusal *Refusal)) { e.sampler.tellEach = tell }

// Top returns the keys that a ranking knows, in no particular order, those of all databases.
func (e *Engine) Top(by Ranking) []topk.Entry {
	if e.sampler.ranks == nil {
		return nil
	}
	return e.sampler.ranks[by].All(e.now)
}

// rank counts a key in a ranking.
func (e *Engine) rank(by Ranking, key *Key, points float64) (place int) {
	if e.sampler.ranks == nil {
		e.sampler.ranks = new([rankings]topk.Sketch)
	}
	return e.sampler.ranks[by].Add(e.now, key.DB, key.Hash, key.Bytes, points)
}

// countRefused counts a limit that refused a call.
func (e *Engine) countRefused(key *Key, limit *gcra.Limit) {
	e.stats.Limited++
	if e.refused != nil {
		e.refused(key.DB, key.Bytes)
	}
	e.sampleRefusal(key, limit)
}

// CountRefusal counts a call that was refused although no limit has decided so, as by a ban.
func (e *Engine) CountRefusal() { e.stats.Limited++ }

// RankRefusal counts a name in the ranking ByRefusals, and nowhere else. It is for a refusal that no
// limit has made, and the name need not be a key.
func (e *Engine) RankRefusal(key *Key) { e.sampleRefusal(key, nil) }

func (e *Engine) sampleRefusal(key *Key, limit *gcra.Limit) {
	s := &e.sampler
	if s.tellEach != nil {
		s.told.Key, s.told.HasLimit = *key, limit != nil
		if limit != nil {
			s.told.Limit = *limit
		}
		s.tellEach(&s.told)
		s.told.Key.Bytes = nil // it points into a connection's input
	}
	if e.now != s.refusedNs {
		s.refusedNs, s.refusals = e.now, 0
	}
	if s.refusals++; s.refusals <= refusalsToCount {
		s.keepLimit(e.rank(ByRefusals, key, 1), limit)
		return
	}
	if s.refusalsLeft--; s.refusalsLeft <= 0 {
		s.refusalsLeft = s.gap(maxRefusalGap)
		s.keepLimit(e.rank(ByRefusals, key, meanRefusalGap), limit)
	}
}

// keepLimit also stores the lack of a limit, since the place may have been another key's.
func (s *sampler) keepLimit(place int, limit *gcra.Limit) {
	if s.limits == nil {
		s.limits = new([topk.Places]refusingLimit)
	}
	if limit == nil {
		s.limits[place] = refusingLimit{}
		return
	}
	s.limits[place] = refusingLimit{*limit, true, s.maxWaitMillis}
}

// countAllowed counts a limit that gave tokens, one or more.
func (e *Engine) countAllowed(key *Key, tokens int64) {
	e.stats.Allowed++
	if e.sampler.left -= tokens; e.sampler.left <= 0 {
		e.sample(key, tokens)
	}
}

// sample counts a call that took the token to be counted next.
func (e *Engine) sample(key *Key, tokens int64) {
	s := &e.sampler
	if tokens >= maxGap {
		s.left += tokens
		if calls := s.sampleLarge(e.now, float64(tokens)); calls > 0 {
			e.rank(ByCalls, key, calls)
			e.rank(ByTokens, key, calls*float64(tokens))
		}
		return
	}
	stoodFor := 0.0
	for ; s.left <= 0; stoodFor += meanGap {
		s.left += s.gap(maxGap)
	}
	e.rank(ByCalls, key, stoodFor/float64(tokens))
	e.rank(ByTokens, key, stoodFor)
}

// sampleLarge returns for how many calls one with more tokens than any gap stands, or 0 if it is not
// counted. Limits on bytes have nothing but such calls. The first few at an instant count as they are.
// The chance of the others grows with their tokens, so that one which is far larger always counts.
func (s *sampler) sampleLarge(now int64, tokens float64) (calls float64) {
	if now != s.largeNs {
		s.largeNs, s.large, s.largeTokens = now, 0, 0
	}
	if s.large++; s.large <= largeToCount {
		s.largeTokens += tokens
		return 1
	}
	const sides = 1 << 20
	gapTokens := s.largeTokens * (meanLargeGap / largeToCount)
	if roll := float64(s.gap(sides)) / sides; roll*gapTokens > tokens && roll > 1/meanGap {
		return 0
	}
	return min(max(1, gapTokens/tokens), meanGap)
}

// gap returns a random number from 1 to most, a power of two, by Knuth's linear congruential generator.
func (s *sampler) gap(most uint64) int64 {
	s.dice = s.dice*6364136223846793005 + 1442695040888963407
	return 1 + int64(s.dice>>32%most)
}
