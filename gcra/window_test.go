package gcra

import (
	"math"
	"math/big"
	"math/rand/v2"
	"testing"
)

// windowTwin is Decide for a limit with windows as doc.go writes it, in integers that have no size.
func (c call) windowTwin() (Decision, error) {
	count, length := big.NewInt(c.limit.Count), c.period()
	switch {
	case c.limit.Count < 0:
		return Decision{}, ErrCount
	case c.limit.Period < 0:
		return Decision{}, ErrPeriod
	case c.limit.Period == 0:
		return Decision{}, ErrZeroRate
	case count.Cmp(length) > 0:
		return Decision{}, ErrWindowCount
	}
	end, used := c.windowNow()
	after := add(used, big.NewInt(c.quantity))
	d := Decision{Limited: c.quantity >= 0 && after.Cmp(count) > 0, Limit: c.limit.Count, RetryAfter: -1, TAT: c.now}
	if d.Limited {
		after = used
		if c.quantity <= c.limit.Count {
			wait := sub(end, big.NewInt(c.now))
			d.RetryAfter, d.RetryNanos = c.roundUp(wait), wait.Uint64()
		}
	} else if after.Sign() < 0 {
		after = new(big.Int)
	}
	if after.Sign() > 0 {
		stored := add(end, after)
		if !stored.IsInt64() {
			return Decision{}, errPastWindow(end)
		}
		d.TAT, d.ResetAfter = stored.Int64(), c.roundUp(sub(end, big.NewInt(c.now)))
	}
	if after.Cmp(used) != 0 {
		d.Write = Store
		if after.Sign() == 0 {
			d.Write = Remove
		}
	}
	if remaining := sub(count, after); remaining.Sign() > 0 {
		d.Remaining = remaining.Int64()
	}
	return d, nil
}

// windowNow returns the end of the window in which the call is made, and what the stored number says was taken in it.
func (c call) windowNow() (end, used *big.Int) {
	now, length := big.NewInt(c.now), c.period()
	end = add(sub(now, new(big.Int).Mod(now, length)), length) // Mod is never negative
	used = sub(big.NewInt(c.stored), end)
	if used.Sign() < 0 || used.Cmp(length) > 0 || used.Cmp(c.plausible()) > 0 {
		used = new(big.Int)
	}
	return end, used
}

// plausible is the largest number that is taken for a count, if the period is long enough for it.
func (c call) plausible() *big.Int {
	if overdraft := mul(big.NewInt(c.limit.Count), big.NewInt(1000)); overdraft.Cmp(big.NewInt(1e9)) >= 0 {
		return overdraft
	}
	return big.NewInt(1e9 - 1)
}

func errPastWindow(end *big.Int) error {
	if end.Cmp(big.NewInt(math.MaxInt64)) >= 0 {
		return ErrLongPeriod
	}
	return ErrWindowQuantity
}

// windowCall draws a call on a limit with windows, often a nanosecond or a token to either side of a decision.
func (g generator) windowCall() call {
	c := g.call()
	c.limit.Window, c.limit.MaxBurst = true, 0
	if c.limit.Period <= 0 || g.IntN(4) == 0 {
		return c
	}
	if g.IntN(2) == 0 {
		c.limit.Period %= 1_000_000
	}
	if length := c.period(); length.IsInt64() && length.Sign() > 0 && g.IntN(8) > 0 {
		c.limit.Count = min(c.limit.Count, length.Int64()+g.Int64N(3)-1)
	}
	nudge := g.Int64N(3) - 1
	if c.limit.Period > 0 && c.limit.Count > 0 && g.IntN(4) > 0 {
		used := []int64{0, c.limit.Count, g.Int64N(c.limit.Count), c.plausible().Int64()}[g.IntN(4)] + nudge
		end, _ := c.windowNow()
		if stored := add(end, big.NewInt(used)); stored.IsInt64() {
			c.stored = stored.Int64()
		}
		if g.IntN(2) == 0 {
			c.quantity = c.limit.Count - used + g.Int64N(3) - 1
		}
	}
	return c
}

// TestWindowTwin compares windows with their twin over random calls, and makes sure that the calls reach every outcome.
func TestWindowTwin(t *testing.T) {
	g := newGenerator(t)
	outcomes := outcomes{}
	for range randomCalls() {
		outcomes.add(g.windowCall().check(t))
	}
	outcomes.want(t, "limited", "oversize", "kept", "stored", "removed",
		ErrCount.Error(), ErrPeriod.Error(), ErrZeroRate.Error(), ErrWindowCount.Error(), ErrLongPeriod.Error())
}

// TestOverdrawnWindow: a call that takes nothing reports a window in debt as it does a bucket.
func TestOverdrawnWindow(t *testing.T) {
	limit := Limit{Count: 10, Period: 3600, Window: true}
	end := limit.windowAt(start).end
	for _, test := range []struct {
		name           string
		function       decider
		used, quantity int64
		limited        bool
		after          int64
	}{
		{"throttle", Decide, 15, 0, true, 15},
		{"take", Take, 15, 0, true, 15},
		{"debit", Debit, 15, 0, true, 15},
		{"throttle", Decide, 10, 0, false, 10},
		{"debit", Debit, 10, 0, false, 10},
		{"debit", Debit, 15, -4, true, 11},
		{"debit", Debit, 15, -5, false, 10},
		{"throttle", Decide, 15, -4, false, 11},
	} {
		var d Decision
		err := test.function(end+test.used, start, &limit, test.quantity, &d)
		if err != nil || d.Limited != test.limited || d.TAT != end+test.after || d.Remaining != 0 ||
			(d.RetryAfter == d.ResetAfter) != test.limited || (d.Write == Store) != (test.quantity != 0) {
			t.Errorf("%+v: %+v, %v", test, d, err)
		}
	}
}

// TestChangedPeriod: what a key has used under one period never locks it out under another.
func TestChangedPeriod(t *testing.T) {
	const day = 86400
	periods := []int64{1, 7, 45, 60, 3600, day, 7 * day, 30 * day, 31 * day, 365 * day}
	random := rand.New(rand.NewPCG(7, 8))
	for range 20_000 {
		now := start + random.Int64N(400*day*nanosPerSecond)
		from := Limit{Count: 100, Period: periods[random.IntN(len(periods))], Window: true}
		to := Limit{Count: 100, Period: periods[random.IntN(len(periods))], Window: true}
		var before, after Decision
		if err := Decide(0, now, &from, 3, &before); err != nil {
			t.Fatal(err)
		}
		want := int64(99)
		if from.windowAt(now).end == to.windowAt(now).end {
			want = 96
		}
		if err := Decide(before.TAT, now, &to, 1, &after); err != nil || after.Remaining != want {
			t.Fatalf("from %d s to %d s at %d: %+v, %v", from.Period, to.Period, now, after, err)
		}
	}
}

// TestDebitSaturates: no debt is so large that it reads as a fresh window.
func TestDebitSaturates(t *testing.T) {
	for count, most := range map[int64]int64{0: 1e9 - 1, 10: 1e9 - 1, 1e6: 1e9, 5e6: 5e9} {
		limit := Limit{Count: count, Period: 3600, Window: true}
		end := limit.windowAt(start).end
		var d Decision
		for _, quantity := range []int64{most, 1, 1e12} {
			if err := Debit(d.TAT, start, &limit, quantity, &d); err != nil || !d.Limited || d.TAT != end+most {
				t.Errorf("count %d, debit of %d: %+v, %v", count, quantity, d, err)
			}
		}
		if err := Decide(end+most+1, start, &limit, 0, &d); err != nil || d.Limited || d.Remaining != count {
			t.Errorf("count %d, a number beyond the bound: %+v, %v", count, d, err)
		}
	}
}

func FuzzWindow(f *testing.F) {
	g := generator{rand.New(rand.NewPCG(3, 4))}
	for range 100 {
		c := g.windowCall()
		f.Add(c.stored, c.now, c.limit.Count, c.limit.Period, c.limit.Unit == Milliseconds, c.quantity)
	}
	f.Fuzz(func(t *testing.T, stored, now, count, period int64, millis bool, quantity int64) {
		limit := Limit{Count: count, Period: period, Window: true}
		if millis {
			limit.Unit = Milliseconds
		}
		call{stored, now, limit, quantity}.check(t)
	})
}
