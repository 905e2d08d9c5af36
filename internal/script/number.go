package script

import (
	"math"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// numberDigits is Lua's precision for numbers as text, redisDigits that of redis.call for its arguments.
const (
	numberDigits = 14
	redisDigits  = 17
	// numberBytes is enough for any number in either.
	numberBytes = 32
)

// appendNumber appends a number in C's %.<digits>g.
func appendNumber(dst []byte, f float64, digits int) []byte {
	if i := int64(f); float64(i) == f && i > -1e14 && i < 1e14 && (i != 0 || !math.Signbit(f)) {
		return strconv.AppendInt(dst, i, 10)
	}
	return appendFloat(dst, f, 'g', digits)
}

// maxWholeArgument is the largest number that redis.call writes without an exponent, as in Redis 8.
const maxWholeArgument = 1 << 62

// appendArgument appends a number as an argument of redis.call. A whole number is written so that
// commands take it for an integer. Redis 7.0 gives -0 its sign, and an exponent to numbers from
// 1e17, which include times in nanoseconds; scripts written for later versions fail on that.
func appendArgument(dst []byte, f float64) []byte {
	if f == math.Trunc(f) && math.Abs(f) <= maxWholeArgument {
		return strconv.AppendInt(dst, int64(f), 10)
	}
	return appendFloat(dst, f, 'g', redisDigits)
}

// appendFloat is strconv.AppendFloat with C's words for infinity and NaN.
func appendFloat(dst []byte, f float64, format byte, digits int) []byte {
	switch {
	case math.IsNaN(f) && math.Signbit(f):
		return append(dst, "-nan"...)
	case math.IsNaN(f):
		return append(dst, "nan"...)
	case math.IsInf(f, 1):
		return append(dst, "inf"...)
	case math.IsInf(f, -1):
		return append(dst, "-inf"...)
	}
	return strconv.AppendFloat(dst, f, format, digits, 64)
}

func numberText(n lua.LNumber) string {
	var memory [numberBytes]byte
	return string(appendNumber(memory[:0], float64(n), numberDigits))
}

// parseNumber is Lua's conversion of a string: C's strtod, the whole string but for white space around it.
func parseNumber(s string) (lua.LNumber, bool) {
	if n, ok := parseDecimal(s); ok {
		return lua.LNumber(n), true
	}
	s = strings.Trim(s, " \t\n\v\f\r")
	if s == "" || len(s) > maxNumberBytes || strings.ContainsRune(s, '_') {
		return 0, false
	}
	digits := strings.TrimLeft(s, "+-")
	if len(digits) > 2 && (digits[:2] == "0x" || digits[:2] == "0X") && !strings.ContainsAny(digits, "pP") {
		s += "p0"
	}
	f, err := strconv.ParseFloat(s, 64)
	if err != nil && !isRangeError(err) {
		return 0, false
	}
	return lua.LNumber(f), true
}

// parseDecimal reads digits with at most one point, and returns false for any other text.
func parseDecimal(s string) (n float64, ok bool) {
	const exactDigits = 15 // a float64 holds these and their power of ten exactly, so the division rounds once
	var digits uint64
	point := len(s) - 1
	for i := range len(s) {
		switch c := s[i]; {
		case isDigit(c):
			digits = digits*10 + uint64(c-'0')
		case c == '.' && point == len(s)-1 && i < point:
			point = i
		default:
			return 0, false
		}
	}
	if len(s) > exactDigits || s == "" {
		n, err := strconv.ParseFloat(s, 64)
		return n, err == nil && len(s) <= maxNumberBytes
	}
	return float64(digits) / math.Pow10(len(s)-1-point), true
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func isHexDigit(c byte) bool { return isDigit(c) || 'a' <= c|0x20 && c|0x20 <= 'f' }

func isRangeError(err error) bool {
	e, ok := err.(*strconv.NumError)
	return ok && e.Err == strconv.ErrRange
}

// toInteger converts as C does on the machines Redis runs on: towards zero, and what does not fit becomes the least integer.
func toInteger(f float64) int64 {
	if f >= -(1<<63) && f < 1<<63 {
		return int64(f)
	}
	return math.MinInt64
}

// parseBase is C's strtoul, the whole string but for white space around it.
func parseBase(s string, base int) lua.LValue {
	s = strings.Trim(s, " \t\n\v\f\r")
	negative := strings.HasPrefix(s, "-")
	s = strings.TrimLeft(s, "+-")
	if base == 16 && len(s) > 2 && (s[:2] == "0x" || s[:2] == "0X") {
		s = s[2:]
	}
	if len(s) > maxNumberBytes {
		return lua.LNil
	}
	n, err := strconv.ParseUint(s, base, 64)
	if err != nil && !isRangeError(err) {
		return lua.LNil
	}
	if negative {
		n = -n
	}
	return lua.LNumber(n)
}
