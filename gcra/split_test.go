package gcra

import (
	"math/rand/v2"
	"testing"
	"time"
)

// TestSplitLimit: a limit whose key is too hot for one node can be split into parts. Together they never admit more than the whole may. At 99 % of
// the rate they refuse a few calls too early: fewer if callers go through the parts in turn than if they choose at random.
// bench/README.md has the figures.
func TestSplitLimit(t *testing.T) {
	const (
		parts   = 8
		rate    = 80_000 // a second
		callers = 20
		length  = 5 * time.Second
	)
	for _, row := range []struct {
		burst                    int64
		inTurnMost, atRandomMost float64 // of all calls
	}{{8_000, 0, 0}, {800, 0, 0.002}, {80, 0.005, 0.05}} {
		random := rand.New(rand.NewPCG(1, 2))
		whole, part := bucket(row.burst-1, rate, 1), bucket(row.burst/parts-1, rate/parts, 1)
		var wholeTAT int64
		var inTurn, atRandom [parts]int64
		var next [callers]int
		for i := range next {
			next[i] = random.IntN(parts)
		}
		calls, admitted := 0, [3]int64{}
		for now := start; now < start+int64(length); now += int64(random.ExpFloat64() * float64(time.Second) / (rate * 0.99)) {
			caller := random.IntN(callers)
			next[caller] = (next[caller] + 1) % parts
			calls++
			for i, each := range []struct {
				limit *Limit
				tat   *int64
			}{{&whole, &wholeTAT}, {&part, &inTurn[next[caller]]}, {&part, &atRandom[random.IntN(parts)]}} {
				if decision, err := decide(*each.tat, now, *each.limit, 1); err != nil {
					t.Fatal(err)
				} else if !decision.Limited {
					*each.tat = decision.TAT
					admitted[i]++
				}
			}
		}
		early := func(i int) float64 { return float64(admitted[0]-admitted[i]) / float64(calls) }
		t.Logf("burst %d: refused too early %.4f in turn, %.4f at random", row.burst, early(1), early(2))
		if most := row.burst + rate*int64(length/time.Second); admitted[1] > most || admitted[2] > most {
			t.Errorf("burst %d: the parts admit %v, and the limit is %d", row.burst, admitted[1:], most)
		}
		if early(1) > row.inTurnMost || early(2) > row.atRandomMost {
			t.Errorf("burst %d: too many are refused early", row.burst)
		}
	}
}
