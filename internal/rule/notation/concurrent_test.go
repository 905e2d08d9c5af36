package notation

import (
	"strings"
	"testing"
)

func TestParseInPolicy(t *testing.T) {
	for text, want := range map[string]string{
		"5 concurrent": "5 concurrent", " 1k\tCONCURRENT ": "1000 concurrent", "0 concurrent": "0 concurrent",
		"Unlimited concurrent": "unlimited concurrent", "60/min": "60/1m",
		"1001 concurrent": "the count of concurrent", "-1 concurrent": "the count of concurrent",
		"5 concurrent lease 1m": "a lease is an option", "5 concurrent burst 2": `unexpected "burst"`,
	} {
		rule, err := ParseInPolicy(text)
		got := rule.Stored()
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
	if rule, err := Parse("5 concurrent"); err == nil {
		t.Errorf("outside a policy, it is read as %v", rule)
	}
}
