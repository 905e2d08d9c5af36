package longdouble

import (
	"math/big"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestDecimalsAreThoseOfPackageBig(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		word := random.Uint64() << random.IntN(64) // short ones lie halfway between two decimals
		if random.IntN(10) == 0 {
			word = ^(word >> 58) // and these round up to a whole number
		}
		x := new(big.Float).SetUint64(word)
		if x.SetMantExp(x, 4-random.IntN(72)); random.IntN(2) == 0 {
			x.Neg(x)
		}
		if got, want := string(withDecimals(x)), x.Text('f', decimals); got != want {
			t.Fatalf("%s, want %s", got, want)
		}
	}
}

// TestSums has what INCRBYFLOAT prints in Redis on x86-64.
func TestSums(t *testing.T) {
	for _, row := range []struct{ x, y, want string }{
		{"0.1", "0.2", "0.3"},
		{"1000000", "0.1", "1000000.10000000000002274"},
		{"1e30", "1", "1000000000000000000024696061952"},
		{"0x10", "0x1p-2", "16.25"},
		{".5", "+5.", "5.5"},
		{"100", "-0", "100"},
		{"0", "-1e-30", "0"},
		{"0", "-4e-18", "0"},
		{"2e-4951", "0e99999999999999999999", "0"},
		{"1e4932", "1e4932", "inf"},
		{"inf", "-Infinity", "inf"},
	} {
		x, isX := Parse([]byte(row.x))
		y, isY := Parse([]byte(row.y))
		if !isX || !isY {
			t.Fatalf("%s or %s is refused", row.x, row.y)
		}
		got := "inf"
		if sum := Add(x, y); !sum.IsInf() {
			got = string(Format(sum))
		}
		if got != row.want {
			t.Errorf("%s + %s: got %s, want %s", row.x, row.y, got, row.want)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	for _, word := range []string{"", ".", "1e", "e1", "0x", "0x.p1", "1p3", "0b1", "1_0", " 1", "1 ", "1\x00", "1.2.3", "+-1", "nan", "İnf",
		"1.2e4932", "1e-4951", "1e99999999999999999999", "1e-99999999999999999999", "0x1p16384", strings.Repeat("0", maxTextBytes+1)} {
		if x, ok := Parse([]byte(word)); ok {
			t.Errorf("%.30q is read as %v", word, x)
		}
	}
}
