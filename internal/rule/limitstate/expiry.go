package limitstate

import (
	"math"

	"github.com/cellserver/cellserver/gcra"
)

// ExpiryOfCopy returns the expiry, in Unix milliseconds, of a value that arrives with a TTL instead
// of a time. That is nowMillis + ttlMillis, unless the value is a state that would still count then:
// its times are absolute, while the TTL may have been rounded, or measured by a faster clock. The sum
// must be less than math.MaxInt64, and so is the result.
//
// A log does not hold its period, so its end is unknown. It gets the TTL from its latest token on if
// that lies ahead, and the second by which a TAT may differ from its expiry.
func ExpiryOfCopy(value []byte, nowMillis, ttlMillis int64) int64 {
	var endMillis int64
	switch KindOf(value) {
	case None:
	case Sliding:
		s, _ := decodeSliding(value)
		if s.current > 0 {
			s.end = add(s.end, s.period)
		}
		endMillis = roundUp(s.end, nanosPerMilli)
	case Permits:
		endMillis = roundUp(timeAt(value[len(value)-permitBytes:]), nanosPerMilli)
	case Log:
		latest := roundUp(timeAt(value[len(value)-timeBytes:]), nanosPerMilli)
		endMillis = add(max(nowMillis, latest)+gcra.ExpiryTolerance/nanosPerMilli, ttlMillis)
	}
	return max(nowMillis+ttlMillis, min(endMillis, math.MaxInt64-1))
}
