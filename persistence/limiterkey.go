package persistence

import (
	"encoding/binary"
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
	tatNanos, isInteger := parseTAT(value)
	if !isInteger || !gcra.IsTAT(tatNanos) {
		return 0, otherKey
	}
	return tatNanos, judgeTAT(tatNanos, expiryMillis, nowNanos)
}

// parseTAT is resp.ParseRedisInt, but reads the 19 digits of a usual TAT eight at a time.
func parseTAT(value []byte) (tatNanos int64, isInteger bool) {
	if len(value) == 19 && '1' <= value[0] && value[0] <= '8' { // so it can't overflow
		const fiveZeros = 0x3030303030
		high, highOK := parseEightDigits(binary.LittleEndian.Uint64(value)<<40 | fiveZeros)
		middle, middleOK := parseEightDigits(binary.LittleEndian.Uint64(value[3:]))
		low, lowOK := parseEightDigits(binary.LittleEndian.Uint64(value[11:]))
		if highOK && middleOK && lowOK {
			return high*1e16 + middle*1e8 + low, true
		}
	}
	return resp.ParseRedisInt(value)
}

// parseEightDigits returns the number that eight bytes spell, the lowest byte first, if all are digits.
func parseEightDigits(word uint64) (n int64, ok bool) {
	const each = 0x0101010101010101
	word ^= '0' * each
	ok = (word|(word+6*each))&(0xf0*each) == 0
	word = (word*10 + word>>8) & 0x00ff00ff00ff00ff
	word = (word*100 + word>>16) & 0x0000ffff0000ffff
	return int64(uint32(word*10000 + word>>32)), ok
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
