package persistence

import (
	"fmt"
	"math"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/resp"
)

// NoExpiry is the expiry, in Unix milliseconds, of a key that lives until it is deleted.
const NoExpiry = math.MaxInt64

// A verdict says what a string means to a limiter.
type verdict int

const (
	alive      verdict = iota // a limiter key
	hasExpired                // has expired, whatever it was
	otherKey                  // belongs to another program
	keptString                // is not a TAT, but the sink keeps it
)

// judge distinguishes limiter keys from others: the value is a TAT, and the key expires at that time. A number with a different
// expiry, or none, is another program's counter, lock or timestamp.
func judge(value []byte, expiryMillis, nowNanos int64) (tatNanos int64, v verdict) {
	if expiryMillis != NoExpiry && expired(expiryMillis, nowNanos) {
		return 0, hasExpired
	}
	tatNanos, isInteger := resp.ParseRedisInt(value)
	if !isInteger || !gcra.IsTAT(tatNanos) {
		return 0, otherKey
	}
	return tatNanos, judgeTAT(tatNanos, expiryMillis, nowNanos)
}

// judgeTAT is judge for a number that may be a TAT and whose expiry, if any, has not passed.
func judgeTAT(tatNanos, expiryMillis, nowNanos int64) verdict {
	switch {
	case expiryMillis == NoExpiry || !gcra.AgreesWithExpiry(tatNanos, times(expiryMillis, nanosPerMilli)):
		return otherKey
	case tatNanos <= nowNanos:
		return hasExpired
	}
	return alive
}

// judgeFor is judge for a sink that may keep the value as a string. A TAT that has passed is such a
// string too if its key outlives it, as after SETEX key 1 with the present time.
func judgeFor(kept bool, value []byte, expiryMillis, nowNanos int64) (tatNanos int64, v verdict) {
	tatNanos, v = judge(value, expiryMillis, nowNanos)
	if kept && (v == otherKey || v == hasExpired && tatNanos > 0 && expiryMillis > ExpiryMillis(tatNanos)) {
		v = keptString
	}
	return tatNanos, v
}

// isTATRecord reports whether a value is a TAT, passed or not, whose key does not outlive it.
func isTATRecord(value []byte, expiryMillis int64) bool {
	tatNanos, v := judge(value, expiryMillis, 0)
	return v == alive && expiryMillis <= ExpiryMillis(tatNanos)
}

const nanosPerMilli = 1e6

// expired reports whether Redis would have dropped a key with this expiry. redis-cell rounds a TAT down where we round up, so
// within the last millisecond the TAT decides.
func expired(expiryMillis, nowNanos int64) bool {
	return expiryMillis < nowNanos/nanosPerMilli
}

// times multiplies, and saturates at the largest integers.
func times(n, factor int64) int64 {
	return max(min(n, math.MaxInt64/factor), math.MinInt64/factor) * factor
}

const (
	// maxExamples is how many of the things left out are named: enough to recognize which program they belong to.
	maxExamples = 5
	// maxExampleBytes is how much of a name is shown.
	maxExampleBytes = 64
)

// examples are quoted names for a line of the log.
type examples []string

// add adds a name, if there is room for it.
func (e *examples) add(name []byte) {
	if len(*e) == maxExamples {
		return
	}
	quoted := quoteExample(name)
	for _, known := range *e {
		if known == quoted {
			return
		}
	}
	*e = append(*e, quoted)
}

// quoteExample quotes a name, shortened to maxExampleBytes.
func quoteExample(name []byte) string {
	if len(name) > maxExampleBytes {
		return fmt.Sprintf("%q...", name[:maxExampleBytes])
	}
	return fmt.Sprintf("%q", name)
}
