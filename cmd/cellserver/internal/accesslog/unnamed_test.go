package accesslog

import (
	"fmt"
	"strings"
	"testing"
)

// pairs returns a line for each peer with each value. The format has a %d for each of the two.
func pairs(format string, peers, values int) (log string) {
	for value := range values {
		for peer := range peers {
			log += fmt.Sprintf(format+"\n", peer+1, value+1)
		}
	}
	return log
}

func TestUnnamedAddresses(t *testing.T) {
	const (
		bare   = "10.1.0.%d - -" + afterClient + " 198.51.100.%d"
		quoted = "10.1.0.%d - -" + afterClient + ` "198.51.100.%d"`
	)
	for _, test := range []struct {
		name    string
		files   []string
		callers int
		warning string
	}{
		{"one server", []string{pairs(bare, 2, 1)}, 2, "extra1 was not taken"},
		{"one server, many clients", []string{pairs(bare, 200, 1)}, 200, "extra1 was not taken"},
		{"IPv6", []string{pairs("fd00:%d::1 - -"+afterClient+" 2001:db8::%d", 2, 1)}, 2, "extra1 was not taken"},
		{"later field", []string{pairs("10.1.0.%d - -"+afterClient+` 7 "198.51.100.%d"`, 3, 1)}, 3, "extra2 was not taken"},
		{"after an empty field", []string{pairs("10.1.0.%d - -"+afterClient+` "-" 198.51.100.%d`, 2, 1)}, 2, "extra2 was not taken"},
		{"virtual host", []string{pairs("198.51.100.%[2]d 10.1.0.%[1]d - -"+afterClient, 2, 1)}, 2, "vhost was not taken"},
		{"captured Host", []string{pairs("10.1.0.%d:5000"+haproxyRest+`{198.51.100.%d} "GET / HTTP/1.1"`, 2, 1)}, 2, "capture1 was not taken"},
		{"two servers", []string{pairs(bare, 9, 2)}, 2, "extra1 was taken"},
		{"two servers, one client", []string{pairs(bare, 1, 2)}, 2, "extra1 was taken"},
		{"nginx's place", []string{pairs(quoted, 2, 1)}, 1, "extra1 was taken"},
		{"a peer after the survey", []string{strings.Repeat(pairs(bare, 1, 1), surveyLines) + pairs(bare, 2, 1)}, 1, "extra1 was taken"},
		{"a peer in each file", []string{pairs(bare, 1, 1), fmt.Sprintf(bare, 2, 1)}, 1, "extra1 was taken"},

		{"the same callers", []string{pairs(bare, 1, 1)}, 1, ""},
		{"public peers", []string{pairs("203.0.113.%d - -"+afterClient+" 198.51.100.%d", 2, 1)}, 2, ""},
		{"nginx behind a proxy", []string{pairs(quoted, 1, 2)}, 2, ""},
		{"clients after a flood", []string{strings.Repeat(pairs(quoted, 2, 1), surveyLines) + pairs(quoted, 2, 3)}, 3, ""},
		{"more clients than proxies", []string{pairs(bare, 3, 4)}, 4, ""},
		{"very many of both", []string{pairs(bare, 200, 1) + pairs(bare, 1, manyAddresses+1)}, manyAddresses + 1, ""},
		{"a list", []string{pairs(bare+", 10.0.0.9", 2, 1)}, 1, ""},
		{"the header after the server", []string{pairs("10.1.0.%d - -"+afterClient+` 192.0.2.1 "198.51.100.%d"`, 2, 5)}, 5, ""},
	} {
		l, calls, err := read(Options{}, test.files...)
		if err != nil {
			t.Fatal(test.name, err)
		}
		got := warningsOf(l, calls)
		if len(l.Callers) != test.callers || !strings.Contains(got, test.warning) || strings.Contains(got, "taken") != (test.warning != "") {
			t.Errorf("%s: got %d callers and %q, want %d and %q", test.name, len(l.Callers), got, test.callers, test.warning)
		}
		field, _, _ := strings.Cut(test.warning, " ")
		for _, option := range []string{None, field} {
			if l, calls, _ := read(Options{Forwarded: option}, test.files...); strings.Contains(warningsOf(l, calls), "taken") {
				t.Errorf("%s: --forwarded %s leaves %q", test.name, option, warningsOf(l, calls))
			}
		}
	}
}
