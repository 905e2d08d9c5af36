package longdouble

import (
	"bytes"
	"math"
	"math/big"
	"math/bits"
	"strconv"
	"strings"
)

const (
	mantissaBits = 64
	// maxExponent and minExponent are those of big.Float.MantExp for the largest number, and for the
	// smallest that is not rounded to 0.
	maxExponent = 16384
	minExponent = -16445
	// maxTextBytes is the length of the longest number that Redis reads.
	maxTextBytes = 5<<10 - 1
	decimals     = 17
)

// Max returns the largest finite number.
func Max() *big.Float {
	x := new(big.Float).SetUint64(math.MaxUint64)
	return x.SetMantExp(x, maxExponent-mantissaBits)
}

// Neg returns -x.
func Neg(x *big.Float) *big.Float { return new(big.Float).Neg(x) }

// Add returns x + y. That is an infinity if it overflows, and x if x is one, so it is never NaN.
func Add(x, y *big.Float) *big.Float {
	if x.IsInf() {
		return x
	}
	sum := new(big.Float).SetPrec(mantissaBits).Add(x, y)
	if sum.MantExp(nil) > maxExponent {
		sum.SetInf(sum.Signbit())
	}
	return sum
}

// Format prints a finite number with 17 decimals, less its trailing zeros, and no exponent.
func Format(x *big.Float) []byte {
	if x.MantExp(nil) < -mantissaBits { // spares math/big thousands of digits that are all cut off
		return []byte("0")
	}
	text := bytes.TrimSuffix(bytes.TrimRight(withDecimals(x), "0"), []byte("."))
	if string(text) == "-0" {
		return text[1:]
	}
	return text
}

// withDecimals is x.Append(nil, 'f', decimals), which takes a microsecond. The numbers that counters hold fit into two
// words, one on each side of the point.
func withDecimals(x *big.Float) []byte {
	var mantissa big.Float
	exponent := x.MantExp(&mantissa)
	if exponent < 0 || exponent >= mantissaBits {
		return x.Append(nil, 'f', decimals)
	}
	const one = 1e17 // in decimals
	word, _ := mantissa.Abs(mantissa.SetMantExp(&mantissa, mantissaBits)).Uint64()
	whole := word >> (mantissaBits - exponent)
	fraction, rest := bits.Mul64(word<<exponent, one)
	if roundsUp := rest > 1<<63 || rest == 1<<63 && fraction%2 == 1; roundsUp {
		fraction++
	}
	text := make([]byte, 0, 48)
	if x.Signbit() {
		text = append(text, '-')
	}
	text = strconv.AppendUint(text, whole+fraction/one, 10)
	point := len(text)
	text = strconv.AppendUint(text, one+fraction%one, 10)
	text[point] = '.' // in place of the one, which has kept the leading zeros
	return text
}

// Parse reads a whole word as strtold does: decimal, hexadecimal after 0x, or an infinity. It refuses
// NaN, and a number that overflows or is rounded to 0.
func Parse(word []byte) (x *big.Float, ok bool) {
	if len(word) > maxTextBytes || bytes.ContainsFunc(word, func(r rune) bool { return r > 'z' }) {
		return nil, false
	}
	text, isNegative := cutSign(strings.ToLower(string(word)))
	if text == "inf" || text == "infinity" {
		return new(big.Float).SetInf(isNegative), true
	}
	if x, ok = parseMagnitude(text); ok && isNegative {
		x.Neg(x)
	}
	return x, ok
}

func cutSign(text string) (rest string, isNegative bool) {
	if rest, isNegative = strings.CutPrefix(text, "-"); isNegative {
		return rest, true
	}
	return strings.TrimPrefix(text, "+"), false
}

// parseMagnitude reads a finite number in lower case, without its sign.
func parseMagnitude(text string) (x *big.Float, ok bool) {
	base, mark, digitSet := 10, "e", "0123456789"
	if rest, isHex := strings.CutPrefix(text, "0x"); isHex {
		text, base, mark, digitSet = rest, 16, "p", "0123456789abcdef"
	}
	text, exponentText, hasExponent := strings.Cut(text, mark)
	whole, fraction, _ := strings.Cut(text, ".")
	digits, exponent, ok := whole+fraction, 0, true
	if hasExponent {
		exponent, ok = parseExponent(exponentText)
	}
	if !ok || !consistsOf(digits, digitSet) {
		return nil, false
	}
	mantissa, _ := new(big.Int).SetString(digits, base)
	x = new(big.Float).SetPrec(mantissaBits)
	if mantissa.Sign() == 0 {
		return x, true
	}
	if base == 16 {
		x.SetMantExp(x.SetInt(mantissa), exponent-4*len(fraction))
	} else if !scale(x, mantissa, exponent-len(fraction)) {
		return nil, false
	}
	return x, minExponent <= x.MantExp(nil) && x.MantExp(nil) <= maxExponent
}

func consistsOf(text, set string) bool { return text != "" && strings.Trim(text, set) == "" }

// parseExponent reads an exponent of any length. Beyond 2^20 they are all the same: out of range,
// unless the mantissa is 0.
func parseExponent(text string) (exponent int, ok bool) {
	digits, isNegative := cutSign(text)
	n, _ := strconv.ParseUint(digits, 10, 20) // the largest such number, if it is larger
	if exponent = int(n); isNegative {
		exponent = -exponent
	}
	return exponent, consistsOf(digits, "0123456789")
}

// scale sets x to mantissa · 10^exponent, rounded once. It returns false at once if that is far out
// of range, which bounds the size of the power.
func scale(x *big.Float, mantissa *big.Int, exponent int) bool {
	length := float64(mantissa.BitLen()) + float64(exponent)*(math.Ln10/math.Ln2)
	if length > maxExponent+2 || length < minExponent-2 {
		return false
	}
	exact, factor := new(big.Float).SetInt(mantissa), powerOfTen(max(exponent, -exponent))
	if exponent < 0 {
		x.Quo(exact, factor)
	} else {
		x.Mul(exact, factor)
	}
	return true
}

// smallPowers are the powers of ten for the numbers that Format writes. Nobody changes them.
var smallPowers = func() (powers [decimals + 1]*big.Float) {
	for i, power := 0, uint64(1); i < len(powers); i, power = i+1, power*10 {
		powers[i] = new(big.Float).SetUint64(power)
	}
	return powers
}()

func powerOfTen(exponent int) *big.Float {
	if exponent < len(smallPowers) {
		return smallPowers[exponent]
	}
	return new(big.Float).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(exponent)), nil))
}
