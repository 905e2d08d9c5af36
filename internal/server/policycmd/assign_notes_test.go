package policycmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/shard"
)

// withPolicies starts a scenario whose file has that many policies of one monthly limit.
func withPolicies(t *testing.T, n int) *scenario {
	s := newScenario(t, shard.New(1))
	var file strings.Builder
	for i := range n {
		fmt.Fprintf(&file, "p%d month 1000/month\np%[1]d:pro month 5000/month\n", i)
	}
	if err := s.load(file.String()); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestNotesOnRefundsDoNotDisplaceThoseOnTopUps(t *testing.T) {
	s := withPolicies(t, 70)
	s.runAll("at 25h\nassign a EXTRA p0 month 500 EXAT 1772323200\n")
	for i := range 70 {
		s.do("check", "a", fmt.Sprint("p", i), "1")
	}
	got := s.runAll("assign a CYCLE 5\nat 200h\nassign a EXTRA p0 month 500 EXAT 1772323200\ncheck a p0 0\n")
	if !strings.Contains(got, "1000 of 1000 left") {
		t.Errorf("a repeated webhook has granted the top-up in a second period:\n%s", got)
	}
}

// A client can store what no command would: a top-up without an end, which a move must replace and not add to.
func TestStoredTopUpThatOutgrowsTheAssignments(t *testing.T) {
	s := withPolicies(t, 1)
	all := []limitstate.Assignment{{
		Subject: []byte("xp0:month"), Value: fmt.Append(nil, "5 0 ", int64(limitstate.Lasting), " month"), EndMillis: limitstate.Lasting,
	}}
	for i := range limitstate.MaxAssignments - 2 {
		all = append(all, limitstate.Assignment{Subject: fmt.Append(nil, "z", i), EndMillis: limitstate.Lasting})
	}
	value, _ := limitstate.EncodeAssignments(all)
	s.run([]string{"set", "cl:{a}", string(value)})
	s.do("assign", "a", "CYCLE", "5")
	if got := s.run([]string{"assignments", "a"}); len(got) != limitstate.MaxAssignments {
		t.Errorf("got %s", got)
	}
}

// Allocations stand for time here. Suffixes that no key has would make CL.RESET search all keys.
func TestAssignWorksOnlyOnLimitsThatItChanges(t *testing.T) {
	const policies = 9000 // more than a resolver remembers
	s := withPolicies(t, policies)
	s.runAll("assign a CYCLE 5\nassign a CYCLE 6\n")
	if n := testing.AllocsPerRun(1, func() { s.runAll("assign a PLAN pro\nassign a BLOCK\nunassign a PLAN\nunassign a BLOCK\n") }); n > policies {
		t.Errorf("%v allocations", n)
	}
	suffixes := 0
	if s.shards.At(0).Engine().Suffixes().Each("", func(string) { suffixes++ }); suffixes > 0 {
		t.Errorf("%d suffixes without a key", suffixes)
	}
}
