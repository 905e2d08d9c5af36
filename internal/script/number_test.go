package script

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"
)

func TestParseDecimalAgreesWithParseFloat(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 50_000 {
		text := make([]byte, random.IntN(21))
		for i := range text {
			text[i] = "0123456789012345678900."[random.IntN(23)]
		}
		want, err := strconv.ParseFloat(string(text), 64)
		if got, ok := parseNumber(string(text)); ok != (err == nil) || float64(got) != want {
			t.Fatalf("%q is %v, %t, want %v, %v", text, got, ok, want, err)
		}
	}
}

// TestNumbersAsArguments: redis.call writes whole numbers up to 2^62 as Redis 8.8 does, and other
// numbers as Redis 7.0 does.
func TestNumbersAsArguments(t *testing.T) {
	r := New(Options{})
	for number, want := range map[string]string{
		"-0.0":           "0",
		"-5":             "-5",
		"1e17":           "100000000000000000",
		"-1e17":          "-100000000000000000",
		"1798291234*1e9": "1798291234000000000",
		"2^62":           "4611686018427387904",
		"-2^62":          "-4611686018427387904",
		"2^62+1024":      "4.6116860184273889e+18",
		"1/0":            "inf",
		"2.5":            "2.5",
		"0.1":            "0.10000000000000001",
	} {
		got := run(r, "return redis.call('echo',"+number+")[2]")
		if got != fmt.Sprintf("$%d\r\n%s\r\n", len(want), want) {
			t.Errorf("%s is written as %q, want %s", number, got, want)
		}
	}
}
