package caller

import (
	"slices"
	"strings"
	"testing"
)

func TestForwardedFor(t *testing.T) {
	for header, want := range map[string]string{
		`for=203.0.113.7`: "203.0.113.7",
		`proto=https; For="[2001:db8::7]:4711";by=x`:       "2001:db8::7",
		`for=198.51.100.1, for=203.0.113.7, for=10.0.0.2`:  "203.0.113.7",
		"for=198.51.100.1\nfor=203.0.113.7\nfor=10.0.0.2":  "203.0.113.7",
		`for="198.51.100.1, for=203.0.113.7`:               "203.0.113.7",
		`for=203.0.113.7;host="a,for=198.51.100.1;b="`:     "203.0.113.7",
		`for=203.0.113.7;host="a,for=198.51.100.1;b=\"\\"`: "203.0.113.7",
		`for=198.51.100.1, proto=https`:                    "10.0.0.1",
		`for=198.51.100.1, for=_hidden`:                    "10.0.0.1",
		``:                                                 "10.0.0.1",
	} {
		if got := proxies.Client(nil, "10.0.0.1:1", ForwardedFor(strings.Split(header, "\n"))); got.String() != want {
			t.Errorf("%s: got %v, want %s", header, got, want)
		}
	}
	for hops, first := range map[int]string{maxHops: "a", maxHops + 1: "b"} {
		got := ForwardedFor([]string{"for=a" + strings.Repeat(",for=b", hops-1)})
		if len(got) != maxHops || slices.Index(got, first) != 0 {
			t.Errorf("%d hops gave %q", hops, got)
		}
	}
}
