package middleware

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/cellserver/cellserver/internal/rule/keyrule"
	"github.com/cellserver/cellserver/limiter"
)

// maxWait leaves room for jitter and rounding in a Duration.
const maxWait = 200 * 365 * 24 * time.Hour

const maxJitter = 30 * time.Second

// RetryAfter returns the whole seconds that a refused client is told to wait, or 0 if the call is
// not over a limit or can never pass.
//
// Random jitter keeps clients that were refused together from returning together. Its bound is a
// fifth of the wait, but from 1 to 30 seconds. It only adds, so a client that obeys is never early.
// Nor is the result less than the t of a limit that is exceeded.
func RetryAfter(d limiter.Decision) int64 {
	if !d.OverLimit() || d.RetryAfter <= 0 {
		return 0
	}
	wait := min(d.RetryAfter, maxWait)
	wait += rand.N(min(max(time.Second, wait/5), maxJitter))
	for i := range d.Limits {
		if s := &d.Limits[i]; s.Exceeded {
			wait = max(wait, min(untilMoreQuota(s), maxWait))
		}
	}
	return Seconds(wait)
}

// Seconds rounds d up to whole seconds.
func Seconds(d time.Duration) int64 {
	seconds := int64(d / time.Second)
	if d%time.Second > 0 {
		seconds++
	}
	return seconds
}

// untilMoreQuota returns the time until s.Remaining grows, or 0 if the limit has all its tokens.
// For GCRA it is an estimate where Remaining is one, and under a LocalShare below 1. For Sliding
// and Log it is an upper bound, unless the call waits for just the next token.
func untilMoreQuota(s *limiter.Status) time.Duration {
	latest := s.ResetAfter
	if s.RetryAfter > 0 {
		latest = s.RetryAfter
		if s.Remaining+1 >= s.Cost {
			return latest // the call waits for just the next token
		}
	}
	if s.Algorithm != limiter.GCRA && s.Algorithm != limiter.Sliding || s.Count < 1 {
		return latest
	}
	missing := s.Burst - keyrule.Reserve(s.Burst, s.Headroom) - s.Remaining
	if s.Algorithm == limiter.Sliding {
		if missing < 1 || s.Exceeded && s.Remaining == 0 { // it may be overdrawn
			return latest
		}
		// At the latest, the missing tokens come back evenly in the last Period of ResetAfter.
		draining := min(s.ResetAfter, s.Period)
		return min(s.ResetAfter-draining+(draining-1)/time.Duration(missing)+1, latest)
	}
	// ResetAfter is the time for all missing tokens, and all but the next take a whole interval.
	interval := float64(s.Period) / float64(s.Count)
	next := time.Duration(float64(s.ResetAfter) - float64(missing-1)*interval).Round(time.Microsecond)
	// ResetAfter was rounded up, but only a bucket without tokens can be further from its next.
	if oneToken := time.Duration(math.Ceil(interval)); next <= 0 || s.Remaining > 0 && next > oneToken {
		next = oneToken
	}
	return min(next, latest)
}
