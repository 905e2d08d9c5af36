package keyrule

import (
	"math"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

const (
	// MaxTokens is the largest count. It still fits an int64 when scaled from ms to seconds.
	MaxTokens = 1_000_000_000_000_000

	// MaxRefill is the longest time that a limit may take to become full again.
	MaxRefill = 100 * 365 * 24 * time.Hour

	// RoundingError keeps products such as 100 × 0.07 from being rounded to the wrong whole number.
	RoundingError = 1e-15
)

// A Fault says what is wrong with a limit, without naming it.
type Fault string

func (f Fault) Error() string { return string(f) }

// A Rule is the arithmetic of one stored key: a limit, a part of a split one, or the local share.
type Rule struct {
	Window   bool // any algorithm but GCRA
	Kind     gcra.WindowKind
	Calendar *gcra.Calendar
	Burst    int64 // tokens in a full bucket or window
	Reserve  int64 // tokens of Burst that this call must leave
	Count    int64 // tokens per period; for a window, the same as Burst
	PeriodMs int64 // with a calendar, the least that a period lasts
}

// Reserve returns the tokens of a burst that a call with so much headroom must leave.
func Reserve(burst int64, headroom float64) int64 {
	if headroom == 0 {
		return 0
	}
	return int64(math.Ceil(float64(burst) * headroom * (1 - RoundingError)))
}

// Capacity is the number of tokens that the call may use.
func (r Rule) Capacity() int64 { return r.Burst - r.Reserve }

// TimeFor is the time in which a bucket gains so many tokens, or 0 for a window.
func (r Rule) TimeFor(tokens int64) time.Duration {
	if r.Window {
		return 0
	}
	return time.Duration(float64(tokens) * float64(r.PeriodMs) * float64(time.Millisecond) / float64(r.Count))
}

// Uneven reports whether tokens come back at times that only the store knows, so that the wait for
// one number of them does not tell the wait for another.
func (r Rule) Uneven() bool { return r.Kind != gcra.Fixed }

// Period returns PeriodMs as a duration.
func (r Rule) Period() time.Duration { return time.Duration(r.PeriodMs) * time.Millisecond }

// Span is about how long a token can count.
func (r Rule) Span() time.Duration {
	if r.Window {
		return r.Period()
	}
	return r.TimeFor(r.Burst)
}

// WindowEndAt returns the end of the window that a charge at now goes to, both in Unix nanoseconds.
// A later refund would give back the tokens of other calls. In a log each charge has a window of
// its own, and a bucket's never ends.
func (r Rule) WindowEndAt(now int64) int64 {
	switch period := int64(r.Period()); {
	case !r.Window:
		return math.MaxInt64
	case r.Calendar != nil:
		return r.Calendar.End(now)
	case r.Kind == gcra.Log:
		return now + period
	default:
		return now - now%period + period
	}
}

// AlignedEndAt is WindowEndAt for a fixed window with the rule's period.
func (r Rule) AlignedEndAt(now int64) int64 {
	r.Kind = gcra.Fixed
	return r.WindowEndAt(now)
}

// MaxDebit is the largest charge that a key can record. A larger one would be rejected, and so cost
// nothing.
func (r Rule) MaxDebit() int64 {
	switch {
	case r.Kind == gcra.Log:
		return 2 * limitstate.MaxLogCount
	case r.Kind == gcra.Sliding:
		return math.MaxInt64 / 2
	case r.Window:
		return r.PeriodMs * int64(time.Millisecond) / 2
	}
	return int64(float64(MaxRefill.Milliseconds()) / float64(r.PeriodMs) * float64(r.Count))
}
