package health

import (
	"slices"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/server/problem"
)

func TestGrowthIsAProblemAtOnceAndForAWhile(t *testing.T) {
	w, now, state := watchOf(t, "", State{}), time.Hour, State{}
	w.Uptime, w.State = func() time.Duration { return now }, func() State { return state }
	expect := func(when string, want bool) {
		t.Helper()
		if r := w.Report(); problem.HasKind(r.Public, "memory_full") != want {
			t.Errorf("%s: got %+v, want memory_full: %t", when, r, want)
		}
	}
	pass := func(d time.Duration) {
		for end := now + d; now < end; now += sampleInterval {
			w.sample(&state)
		}
	}
	for range 2 {
		pass(time.Minute)
		expect("before a refusal", false)
		state.Facts.Now.OOMCalls++
		expect("before the next sample", true)
		pass(time.Second)
		expect("at the second reading of status", true)
		pass(time.Second)
		expect("two seconds later", false)
	}
	if len(w.counts) > 5 {
		t.Errorf("the watch keeps %d samples", len(w.counts))
	}
}

func TestEveryUserSeesPublicProblemsWhole(t *testing.T) {
	r := watchOf(t, "--cluster-nodes a:1 b:1", State{
		Facts: problem.Facts{IsLoading: true, PolicyFileFails: true}, Group: problem.Group{LacksLeader: true},
		Problems: []problem.Problem{{Kind: "policy_file", Text: "would remove the policy api."}},
	}).Report()
	if want := []string{"no_leader", "not_joined", "not_ready", "policy_file"}; !slices.Equal(r.Kinds, want) {
		t.Errorf("got the kinds %q, want %q", r.Kinds, want)
	}
	if len(r.Public) != 1 || r.Public[0].Kind != "loading" || len(r.OfGroup) != 2 {
		t.Errorf("got %+v, want loading as the only public problem, and two of the group", r)
	}
	if brief := r.Summarized(); !slices.Equal(brief.Public, r.Public) || !slices.Equal(brief.OfGroup, r.OfGroup) || slices.Equal(brief.Problems, r.Problems) {
		t.Errorf("%+v is summarized as %+v, want only its private problem changed", r, brief)
	}
}
