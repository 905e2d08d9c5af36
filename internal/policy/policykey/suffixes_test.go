package policykey

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func listOf(s *Suffixes, policy string) (list []string) {
	s.Each(policy, func(suffix string) { list = append(list, suffix) })
	slices.Sort(list)
	return list
}

func TestSuffixes(t *testing.T) {
	var s, copied Suffixes
	for _, key := range []string{
		"cl:{a}:api:month:w/month:15", "cl:{b}:api:month:w/month:15", "cl:{2Rm}[7b747d75]:api:minute:5/1m", "cl:{a}:login:ban",
		// These are no counters or bans.
		"cl:{a}", "cl:{a}:notes", "cl:{a}:own:w/month:15", "cl:{a}x:login:ban", "cl:{:login:ban", "rl:{a}:api:x:5/1m",
		"cl:{a}:api:x:5/" + strings.Repeat("1", maxSuffixBytes),
	} {
		s.Offer([]byte(key))
	}
	copied.AddAll(&s)
	for policy, want := range map[string]string{
		"": "[:api:minute:5/1m :api:month:w/month:15 :login:ban]", "login": "[:login:ban]", "own": "[]",
	} {
		if got := fmt.Sprint(listOf(&copied, policy)); got != want {
			t.Errorf("%q has %s, want %s", policy, got, want)
		}
	}
}

func TestOfferedSuffixesAreBounded(t *testing.T) {
	for format, room := range map[string]int{"cl:{a}:api:minute:%d/1m": maxOffered, "cl:{a}:p%d:ban": MaxSuffixes} {
		var s, copied Suffixes
		for i := range room + 1 {
			if isLeftOut := s.Offer(fmt.Appendf(nil, format, i)); isLeftOut != (i == room) {
				t.Fatalf("%s: number %d is left out: %t", format, i, isLeftOut)
			}
		}
		if s.Offer(fmt.Appendf(nil, format, 1)) {
			t.Error("a full set leaves out a suffix that it has")
		}
		s.Add(":api:ban")
		if copied.AddAll(&s); !copied.Has(":api:ban") || len(listOf(&copied, "")) != room+1 {
			t.Errorf("%s: the copy has %d suffixes, want %d", format, len(listOf(&copied, "")), room+1)
		}
	}
}
