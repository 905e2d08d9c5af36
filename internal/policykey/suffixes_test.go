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
		s.AddKey([]byte(key))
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

func TestSuffixesAreBounded(t *testing.T) {
	var s, copied Suffixes
	for i := range MaxSuffixes {
		s.Add(fmt.Sprintf(":api:minute:%d/1m", i))
	}
	if s.Add(":api:minute:1/1m"); s.IsIncomplete() {
		t.Error("a full set has lost a suffix that it has")
	}
	s.Add(":login:ban")
	if copied.AddAll(&s); !s.IsIncomplete() || !copied.IsIncomplete() || len(listOf(&s, "")) != MaxSuffixes {
		t.Error("a set takes more than MaxSuffixes, or does not say that it has not")
	}
}
