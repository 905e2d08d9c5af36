package gcra

import (
	"math"
	"math/big"
	"math/rand/v2"
	"testing"
)

// account is what a call finds, whatever the kind of its limit: the debt of its key, counted from an instant.
type account struct{ from, debt, token, capacity, most *big.Int }

func (c call) account() account {
	now := big.NewInt(c.now)
	if c.limit.Window {
		end, used := c.windowNow()
		return account{from: end, debt: used, token: big.NewInt(1), capacity: big.NewInt(c.limit.Count), most: c.period()}
	}
	return account{
		from: now, debt: sub(big.NewInt(max(c.stored, c.now)), now), token: c.emissionInterval(),
		capacity: big.NewInt(c.limit.MaxBurst + 1), most: big.NewInt(0).SetUint64(math.MaxUint64),
	}
}

// takeTwin is Take, and debitTwin Debit, in integers that have no size.
func (c call) takeTwin() (Decision, error) {
	there, err := c.withQuantity(0).twin()
	if c.quantity < 0 {
		err = ErrNegativeQuantity
	}
	if err != nil {
		return Decision{}, err
	}
	taken := min(c.quantity, there.Remaining)
	d, err := c.chargeTwin(taken, taken < c.quantity || there.Limited)
	d.Taken = taken
	return d, err
}

func (c call) debitTwin() (Decision, error) {
	if c.quantity < 0 {
		d, err := c.twin()
		if err == nil && c.limit.Window {
			a := c.account()
			d.Limited = add(a.debt, big.NewInt(c.quantity)).Cmp(a.capacity) > 0
		}
		if err != nil || !d.Limited {
			return d, err
		}
		return c.chargeTwin(c.quantity, true)
	}
	there, err := c.withQuantity(0).twin()
	if err != nil {
		return Decision{}, err
	}
	return c.chargeTwin(c.quantity, c.quantity > there.Remaining || there.Limited)
}

// chargeTwin takes tokens, or gives them back. Where the call is limited none is left, and it is told when there will be one.
func (c call) chargeTwin(taken int64, limited bool) (Decision, error) {
	a := c.account()
	debt := add(a.debt, mul(a.token, big.NewInt(taken)))
	tat := add(a.from, debt)
	if taken > 0 && (!tat.IsInt64() || debt.Cmp(a.most) > 0) {
		switch {
		case c.limit.Window:
			return Decision{}, errPastWindow(a.from)
		case !add(a.from, a.token).IsInt64():
			return Decision{}, ErrLongPeriod
		}
		return Decision{}, ErrQuantity
	}
	if c.limit.Window && debt.Cmp(c.plausible()) > 0 {
		debt, tat = c.plausible(), add(a.from, c.plausible())
	}
	d := Decision{Limited: limited, Limit: a.capacity.Int64(), RetryAfter: -1, TAT: c.now}
	if debt.Sign() > 0 {
		d.TAT = tat.Int64()
		d.ResetAfter = c.roundUp(debt)
	}
	if taken != 0 {
		d.Write = Store
	}
	wait := sub(add(debt, a.token), mul(a.token, a.capacity)) // until one more token would pass
	if c.limit.Window {
		wait = sub(a.from, big.NewInt(c.now))
		if debt.Sign() > 0 {
			d.ResetAfter = c.roundUp(wait)
		}
	}
	if limited && a.capacity.Sign() > 0 {
		d.RetryAfter, d.RetryNanos = c.roundUp(wait), wait.Uint64()
	}
	if left := sub(mul(a.token, a.capacity), debt); left.Sign() > 0 {
		d.Remaining = left.Quo(left, a.token).Int64()
	}
	return d, nil
}

func (c call) withQuantity(quantity int64) call {
	c.quantity = quantity
	return c
}

// checkTake compares Take with its twin, and checkDebit Debit.
func (c call) checkTake(t *testing.T) (Decision, error) {
	t.Helper()
	want, wantErr := c.takeTwin()
	return c.compare(t, "take", Take, want, wantErr)
}

func (c call) checkDebit(t *testing.T) (Decision, error) {
	t.Helper()
	want, wantErr := c.debitTwin()
	return c.compare(t, "debit", Debit, want, wantErr)
}

func (c call) compare(t *testing.T, name string, function decider, want Decision, wantErr error) (Decision, error) {
	t.Helper()
	var got Decision
	err := function(c.stored, c.now, &c.limit, c.quantity, &got)
	if err != wantErr || err == nil && got != want {
		t.Fatalf("%s %+v\n got %+v, %v\nwant %+v, %v", name, c, got, err, want, wantErr)
	}
	return got, err
}

// TestTakeAndDebitTwins compares both with their twins over random calls on limits of both kinds.
func TestTakeAndDebitTwins(t *testing.T) {
	g := newGenerator(t)
	taken, debited := outcomes{}, outcomes{}
	for i := range randomCalls() / 3 {
		c := g.call()
		if i%2 == 0 {
			c = g.windowCall()
		}
		taken.add(c.checkTake(t))
		debited.add(c.checkDebit(t))
	}
	for _, outcomes := range []outcomes{taken, debited} {
		outcomes.want(t, "limited", "oversize", "kept", "stored", ErrMaxBurst.Error(),
			ErrWindowCount.Error(), ErrQuantity.Error(), ErrLongPeriod.Error())
	}
	taken.want(t, ErrNegativeQuantity.Error())
	debited.want(t, ErrWindowQuantity.Error())
}

func FuzzTakeAndDebit(f *testing.F) {
	g := generator{rand.New(rand.NewPCG(5, 6))}
	for i := range 100 {
		c := g.call()
		if i%2 == 0 {
			c = g.windowCall()
		}
		f.Add(c.stored, c.now, c.limit.MaxBurst, c.limit.Count, c.limit.Period, c.limit.Window, c.quantity)
	}
	f.Fuzz(func(t *testing.T, stored, now, maxBurst, count, period int64, window bool, quantity int64) {
		c := call{stored, now, Limit{MaxBurst: maxBurst, Count: count, Period: period, Window: window}, quantity}
		c.checkTake(t)
		c.checkDebit(t)
	})
}

// TestErrorsOfWindowsTakeAndDebit holds each limit at its last good value and one past it, and the texts clients see.
func TestErrorsOfWindowsTakeAndDebit(t *testing.T) {
	const (
		countText    = "ERR count is out of range, a window counts at most one for each nanosecond of its period"
		quantityText = "ERR quantity is out of range, a window of this period cannot count so far"
		negativeText = "ERR quantity is out of range, must not be negative"

		secondsLeft = 7_423_372_036 // from start to the last whole second an int64 of nanoseconds holds
		lastWindow  = 9_223_372_036 // seconds: the window from 1970 to that second
	)
	window := func(count, period int64) Limit { return Limit{Count: count, Period: period, Window: true} }
	for _, test := range []struct {
		function decider
		limit    Limit
		quantity int64
		want     string // "" where the call passes
	}{
		{Decide, window(0, 1), 0, ""},
		{Decide, window(-1, 1), 0, ErrCount.Error()},
		{Decide, window(1e9, 1), 1e9, ""},
		{Decide, window(1e9+1, 1), 0, countText},
		{Decide, Limit{Count: 1e6, Period: 1, Unit: Milliseconds, Window: true}, 1, ""},
		{Decide, Limit{Count: 1e6 + 1, Period: 1, Unit: Milliseconds, Window: true}, 1, countText},
		{Decide, window(1, -1), 0, ErrPeriod.Error()},
		{Decide, window(1, 0), 0, ErrZeroRate.Error()},
		{Decide, window(1, lastWindow), 1, ""},
		{Decide, window(1, lastWindow+1), 1, ErrLongPeriod.Error()},
		{Decide, window(1, lastWindow+1), 0, ""},
		{Decide, window(1, math.MaxInt64), 1, ErrLongPeriod.Error()},
		{Decide, window(1, math.MaxInt64), 2, ""}, // refused
		{Decide, Limit{MaxBurst: math.MinInt64, Count: 1, Period: 1, Window: true}, 1, ""},

		{Take, bucket(4, 1, 1), 0, ""},
		{Take, bucket(4, 1, 1), -1, negativeText},
		{Take, bucket(4, 1, 1), math.MaxInt64, ""},
		{Take, bucket(4, 0, 1), 1, ErrZeroRate.Error()},
		{Take, bucket(math.MaxInt64-1, 1, 1), secondsLeft, ""},
		{Take, bucket(math.MaxInt64-1, 1, 1), secondsLeft + 1, ErrQuantity.Error()},
		{Take, bucket(0, 1, secondsLeft+1), 2, ErrLongPeriod.Error()},
		{Take, window(1, lastWindow+1), 2, ErrLongPeriod.Error()},

		{Debit, bucket(4, 1, 1), 0, ""},
		{Debit, bucket(4, 1, 1), -1, ""},
		{Debit, bucket(4, 1, 1), secondsLeft, ""},
		{Debit, bucket(4, 1, 1), secondsLeft + 1, ErrQuantity.Error()},
		{Debit, bucket(-1, 1, secondsLeft), 1, ""},
		{Debit, bucket(-1, 1, secondsLeft+1), 1, ErrLongPeriod.Error()},
		{Debit, window(5, 1), 1e9, ""},
		{Debit, window(5, 1), 1e9 + 1, quantityText},
		{Debit, window(0, lastWindow+1), 1, ErrLongPeriod.Error()},
	} {
		var decision Decision
		got := ""
		if err := test.function(0, start, &test.limit, test.quantity, &decision); err != nil {
			got = err.Error()
		}
		if got != test.want {
			t.Errorf("%+v quantity %d: error %q, want %q", test.limit, test.quantity, got, test.want)
		}
	}
}
