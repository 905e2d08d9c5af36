package account

import (
	"math/rand/v2"
	"testing"
)

// inState returns an account whose command was sent at 1, and whose tokens were taken at 2.
func inState(t *testing.T, state State, estimate int64) (a Account) {
	if state == InDoubt || state == LocalInDoubt {
		a.RecordFailure(&Doubt{Asked: 1})
	}
	switch state {
	case InStore, Leased:
		a.Record(state, estimate, Period{At: 2, WindowEnd: 100})
	case Local, LocalInDoubt:
		a.Record(Local, estimate, Period{At: 2})
	}
	if a.State() != state {
		t.Fatalf("the state is %d, want %d", a.State(), state)
	}
	return a
}

func TestCorrectionsAddUpToTheCost(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		state, estimate, verdict := State(random.IntN(6)), random.Int64N(5), NotTaken
		a := inState(t, state, estimate)
		var store, local, dropped int64
		if state >= InDoubt {
			verdict = Verdict(random.IntN(3))
		}
		if state == InStore || state == Leased || verdict == Taken || verdict == Unknown && random.IntN(2) == 0 {
			store = estimate
		}
		if state == Local || state == LocalInDoubt {
			local = estimate
		}
		for range 4 {
			cost := random.Int64N(8)
			if verdict == NotTaken && a.Unpaid(cost) != cost-store {
				t.Fatalf("%+v: %d of %d are unpaid, and the store has %d", a, a.Unpaid(cost), cost, store)
			}
			c := a.Correct(estimate, cost, 9)
			keep, drop := c.Keep.Split(verdict)
			store, local, dropped = store+c.Send+keep, local+c.Local, dropped+drop
			right := store == cost && dropped == 0
			if verdict == Unknown { // the estimate never counts twice, and an error is always reported
				right = store >= 0 && store <= max(cost, estimate) && (store == cost || dropped != 0)
			}
			if !right || state.local() && local != cost || !state.local() && local != 0 {
				t.Fatalf("%+v, estimate %d, verdict %d: the store has %d, the process %d, and %d are dropped", a, estimate, verdict, store, local, dropped)
			}
		}
	}
}

func TestRefundsGoToThePeriodOfTheFirstTokens(t *testing.T) {
	for estimate, want := range map[int64]Period{5: {2, 100}, 0: {150, 200}} {
		a := inState(t, InStore, estimate)
		a.Confirm(a.Correct(estimate, 8, 150), 200)
		a.Confirm(a.Correct(estimate, 9, 250), 300)
		if c := a.Correct(estimate, 1, 350); c != (Correction{Send: -8, Period: want}) {
			t.Errorf("with the estimate %d, got %+v", estimate, c)
		}
	}
}

func TestRefusedCallIsGivenBackOnce(t *testing.T) {
	for estimate, want := range map[int64]int64{5: -5, 1: 0} {
		a := inState(t, LocalInDoubt, estimate)
		if c := a.Cancel(); c != (Correction{Local: -estimate, Period: Period{At: 2}}) || a.Cancel().Local != 0 {
			t.Errorf("Cancel returns %+v", c)
		}
		debt := a.Abandon(estimate).Keep
		first, _ := debt.Split(Taken)
		second, _ := a.Abandon(estimate).Keep.Split(Taken)
		if first != want || second != 0 || want != 0 && debt.Period.At != 1 {
			t.Errorf("the store gets %d and then %d of %+v", first, second, debt)
		}
	}
}
