package limitstate

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// sliding is the stored state of a sliding counter.
type sliding struct {
	period   int64 // ns, above 0
	end      int64 // of the current window: a multiple of period, above 0
	previous int64 // tokens taken in the window before
	current  int64
}

func decodeSliding(value []byte) (s sliding, err error) {
	body, ok := bodyOf(value, Sliding)
	if !ok || len(body) < 2*timeBytes {
		return s, ErrWrongType
	}
	s.period, s.end, body = timeAt(body), timeAt(body[timeBytes:]), body[2*timeBytes:]
	previous, n := binary.Uvarint(body)
	current, m := binary.Uvarint(body[max(n, 0):])
	if n <= 0 || m <= 0 || n+m != len(body) || previous|current > math.MaxInt64 ||
		s.period <= 0 || s.end <= 0 || s.end%s.period != 0 {
		return s, ErrWrongType
	}
	s.previous, s.current = int64(previous), int64(current)
	return s, nil
}

func (s *sliding) encode(c *Change) {
	c.begin(Sliding)
	c.Value = appendTime(appendTime(c.Value, s.period), s.end)
	c.Value = binary.AppendUvarint(binary.AppendUvarint(c.Value, uint64(s.previous)), uint64(s.current))
}

// slidingAt is a sliding counter whose window ends after now.
type slidingAt struct {
	sliding
	left int64 // ns until end; more than period if the window has yet to begin
}

func (s *slidingAt) open(value []byte, now, period int64) (err error) {
	if value != nil {
		if s.sliding, err = decodeSliding(value); err != nil {
			return err
		}
	}
	switch {
	case s.period != period || s.end <= now-period:
		s.sliding = sliding{period: period, end: now - now%period + period}
	case s.end <= now:
		s.end, s.previous, s.current = s.end+period, s.current, 0
	}
	s.left = s.end - now
	return nil
}

func (s *slidingAt) used() int64 {
	if s.previous == 0 {
		return s.current
	}
	weighted, rest := scale(s.previous, min(s.left, s.period), s.period)
	return add(weighted+min(rest, 1), s.current)
}

// until solves the rule for the time: ceil(n · overlap / period) <= room holds exactly if
// overlap <= floor(room · period / n).
func (s *slidingAt) until(tokens int64) int64 {
	if room := tokens - s.current; room >= 0 {
		overlap, _ := scale(s.period, room, s.previous)
		return s.left - overlap
	}
	overlap, _ := scale(s.period, tokens, s.current) // in the next window, where current is previous
	return add(s.left, s.period-overlap)
}

// charge gives tokens back to the current window first, as those are the latest.
func (s *slidingAt) charge(quantity int64, change *Change) {
	if quantity > 0 {
		s.current = add(s.current, quantity)
	} else if s.current += quantity; s.current < 0 {
		s.previous, s.current = max(0, s.previous+s.current), 0
	}
	s.encode(change)
}

// scale returns n · numerator / denominator and the remainder, for a fraction from 0 to 1.
func scale(n, numerator, denominator int64) (quotient, rest int64) {
	hi, lo := bits.Mul64(uint64(n), uint64(numerator))
	q, r := bits.Div64(hi, lo, uint64(denominator))
	return int64(q), int64(r)
}
