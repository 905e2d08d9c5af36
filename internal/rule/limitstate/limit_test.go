package limitstate

import (
	"bytes"
	"errors"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/cellserver/cellserver/gcra"
)

var noon = time.Date(2026, time.January, 1, 12, 0, 0, 0, time.UTC).UnixNano()

func limitOf(kind gcra.WindowKind, count, periodMillis int64) *gcra.Limit {
	return &gcra.Limit{Window: true, Kind: kind, Count: count, Period: periodMillis, Unit: gcra.Milliseconds}
}

// A key is a stored state, with the expiry that the engine would give it.
type key struct {
	value []byte
	end   int64
}

func (k *key) at(now int64) []byte {
	if now >= k.end {
		return nil
	}
	return k.value
}

func (k *key) apply(change *Change) {
	switch change.Write {
	case gcra.Store:
		k.value, k.end = bytes.Clone(change.Value), change.EndNanos
	case gcra.Remove:
		*k = key{}
	}
}

func (k *key) decide(t testing.TB, op Operation, now int64, limit *gcra.Limit, quantity int64) (d gcra.Decision) {
	t.Helper()
	var change Change
	if err := Decide(op, k.at(now), now, limit, quantity, &d, &change); err != nil {
		t.Fatal(err)
	}
	k.apply(&change)
	return d
}

// A model remembers the time of every token, and applies the rule as the manual states it.
type model struct {
	kind   gcra.WindowKind
	period int64
	tokens []int64
}

func (m *model) used(now int64) int64 {
	var inPeriod, current, previous int64
	start := now - now%m.period
	for _, at := range m.tokens {
		if at > now-m.period {
			inPeriod++
		}
		if at >= start {
			current++
		} else if at >= start-m.period {
			previous++
		}
	}
	if m.kind == gcra.Log {
		return inPeriod
	}
	overlap := start + m.period - now
	return (previous*overlap+m.period-1)/m.period + current
}

// until finds by bisection how long it takes until at most that many tokens count.
func (m *model) until(now, tokens int64) int64 {
	low, high := int64(0), 2*m.period
	for low < high {
		if middle := (low + high) / 2; m.used(now+middle) <= tokens {
			high = middle
		} else {
			low = middle + 1
		}
	}
	return low
}

func (m *model) decide(op Operation, now, count, quantity int64) gcra.Decision {
	m.tokens = slices.DeleteFunc(m.tokens, func(at int64) bool { return at < now-2*m.period })
	d := gcra.Decision{Limit: count, RetryAfter: -1, Limited: quantity >= 0 && m.used(now)+quantity > count}
	taken, wanted := quantity, int64(1)
	switch {
	case d.Limited && op == Throttle:
		taken, wanted = 0, quantity
	case d.Limited && op == Take:
		taken = max(0, count-m.used(now))
	}
	if op == Take {
		d.Taken = taken
	}
	for range taken {
		m.tokens = append(m.tokens, now)
	}
	for ; taken < 0 && m.used(now) > 0; taken++ {
		m.tokens = m.tokens[:len(m.tokens)-1]
	}
	if op == Debit {
		d.Limited = m.used(now) > count
	}
	if d.Limited && wanted <= count {
		wait := m.until(now, count-wanted)
		d.RetryNanos, d.RetryAfter = uint64(wait), (wait+nanosPerMilli-1)/nanosPerMilli
	}
	full := m.until(now, 0)
	d.Remaining, d.ResetAfter, d.TAT = max(0, count-m.used(now)), (full+nanosPerMilli-1)/nanosPerMilli, now+full
	return d
}

// step returns a time at which something tends to go wrong: the same one, or one near a boundary.
func step(random *rand.Rand, now, period int64) int64 {
	switch random.IntN(10) {
	case 0, 1, 2:
		return now
	case 3:
		return max(now, now-now%period+period+random.Int64N(3)-1)
	case 4:
		return now + period + random.Int64N(3) - 1
	}
	return now + random.Int64N(period/3)
}

func TestDecisionsMatchModel(t *testing.T) {
	for _, kind := range []gcra.WindowKind{gcra.Sliding, gcra.Log} {
		for seed := range uint64(100) {
			random := rand.New(rand.NewPCG(seed, uint64(kind)))
			limit := limitOf(kind, 1+random.Int64N(20), 1+random.Int64N(5000))
			m, k, now := model{kind: kind, period: limit.Period * nanosPerMilli}, key{}, noon
			for call := range 200 {
				now = step(random, now, m.period)
				if random.IntN(20) == 0 {
					limit.Count = random.Int64N(20)
				}
				op, quantity := []Operation{Throttle, Throttle, Throttle, Take, Debit}[random.IntN(5)], random.Int64N(9)
				if op != Take && random.IntN(8) == 0 {
					quantity = -quantity
				}
				got, want := k.decide(t, op, now, limit, quantity), m.decide(op, now, limit.Count, quantity)
				if want.Write = got.Write; got != want {
					t.Fatalf("%v, seed %d, call %d: operation %d of %d under %+v\ngot  %+v\nwant %+v", kind, seed, call, op, quantity, limit, got, want)
				}
				checkStanding(t, &m, k.at(now), now, limit)
			}
		}
	}
}

func checkStanding(t *testing.T, m *model, value []byte, now int64, limit *gcra.Limit) {
	t.Helper()
	used := m.used(now)
	want := gcra.Standing{
		Limit: limit.Count, Remaining: max(0, limit.Count-used), Owed: max(0, used-limit.Count), FullNanos: uint64(m.until(now, 0)),
	}
	if want.Remaining < limit.Count {
		want.NextNanos = uint64(m.until(now, limit.Count-want.Remaining-1))
	}
	if got, err := Standing(value, now, limit); got != want || err != nil {
		t.Fatalf("standing %+v, %v; want %+v", got, err, want)
	}
}

// The guarantees, without a model: a refused call costs nothing, passes after retry_after and not a
// nanosecond earlier, and a log has no more than its count in any period.
func TestGuarantees(t *testing.T) {
	for _, kind := range []gcra.WindowKind{gcra.Sliding, gcra.Log} {
		for seed := range uint64(100) {
			random := rand.New(rand.NewPCG(seed, 7))
			limit := limitOf(kind, 1+random.Int64N(30), 1+random.Int64N(100_000))
			k, now, period := key{}, noon, limit.Period*nanosPerMilli
			var admitted []int64
			for range 300 {
				now = step(random, now, period)
				quantity := 1 + random.Int64N(limit.Count)
				d := k.decide(t, Throttle, now, limit, quantity)
				if d.Limited {
					now += int64(d.RetryNanos)
					if d.Write != gcra.Keep || !k.decide(t, Throttle, now-1, limit, quantity).Limited || k.decide(t, Throttle, now, limit, quantity).Limited {
						t.Fatalf("%v, seed %d: %d tokens were answered %+v", kind, seed, quantity, d)
					}
				}
				admitted = append(admitted, slices.Repeat([]int64{now}, int(quantity))...)
			}
			for i := int(limit.Count); kind == gcra.Log && i < len(admitted); i++ {
				if admitted[i]-admitted[i-int(limit.Count)] < period {
					t.Fatalf("seed %d: more than %d tokens in a period", seed, limit.Count)
				}
			}
		}
	}
}

func TestSlidingWeighsPreviousWindow(t *testing.T) {
	k, limit := key{}, limitOf(gcra.Sliding, 100, 60_000)
	k.decide(t, Throttle, noon-1, limit, 80)
	if d := k.decide(t, Throttle, noon+15*nanosPerSecond, limit, 30); d.Limited || d.Remaining != 10 {
		t.Errorf("80 in the last minute and 30 after 15 s: %+v, want 10 left", d)
	}
}

func TestSlidingWithLargeNumbers(t *testing.T) {
	const year = 365 * 24 * 3600 * 1000
	k, limit := key{}, limitOf(gcra.Sliding, math.MaxInt64, year)
	period := limit.Period * nanosPerMilli
	start := noon - noon%period
	k.decide(t, Throttle, start-1, limit, math.MaxInt64-1)
	used := new(big.Int).Mul(big.NewInt(math.MaxInt64-1), big.NewInt(period-12345))
	used.Add(used, big.NewInt(period-1)).Div(used, big.NewInt(period))
	if d := k.decide(t, Throttle, start+12345, limit, 0); d.Remaining != math.MaxInt64-used.Int64() {
		t.Errorf("%d remain, want %d", d.Remaining, math.MaxInt64-used.Int64())
	}
	for range 2 {
		if d := k.decide(t, Debit, start+12345, limit, math.MaxInt64); !d.Limited || d.Remaining != 0 {
			t.Errorf("a debit past int64: %+v", d)
		}
	}
}

func TestSlidingStartsAnewUnderAnotherPeriod(t *testing.T) {
	k := key{}
	k.decide(t, Throttle, noon, limitOf(gcra.Sliding, 5, 1000), 5)
	if d := k.decide(t, Throttle, noon, limitOf(gcra.Sliding, 5, 2000), 1); d.Remaining != 4 {
		t.Errorf("%+v, want 4 left", d)
	}
}

// After a failover or a slot move, a node may find what a faster clock has written.
func TestStateFromFasterClockStillCounts(t *testing.T) {
	for _, kind := range []gcra.WindowKind{gcra.Sliding, gcra.Log} {
		k, limit, earlier := key{}, limitOf(kind, 5, 1000), noon-300*nanosPerMilli
		k.decide(t, Throttle, noon, limit, 4)
		if d := k.decide(t, Throttle, earlier, limit, 1); d.Limited || d.Remaining != 0 || KindOf(k.value) == None {
			t.Errorf("%v: the fifth token: %+v", kind, d)
		}
		wait := int64(k.decide(t, Throttle, earlier, limit, 2).RetryNanos)
		if !k.decide(t, Throttle, earlier+wait-1, limit, 2).Limited || k.decide(t, Throttle, earlier+wait, limit, 2).Limited {
			t.Errorf("%v: a wait of %d ns is not exact", kind, wait)
		}
	}
}

func TestOverdrawnLogKeepsLatestTokens(t *testing.T) {
	k, limit := key{}, limitOf(gcra.Log, MaxLogCount, 1000)
	k.decide(t, Debit, noon, limit, 1500)
	d := k.decide(t, Debit, noon+nanosPerMilli, limit, math.MaxInt64)
	if len(k.value) != headerBytes+maxLogTokens*timeBytes || len(k.value) > 16<<10 || d.RetryAfter != 1000 {
		t.Errorf("%d bytes, %+v", len(k.value), d)
	}
}

func TestInvalidLimits(t *testing.T) {
	monthly := limitOf(gcra.Sliding, 1, 1)
	monthly.Calendar = &gcra.Calendar{Period: gcra.Month}
	for _, c := range []struct {
		limit *gcra.Limit
		want  error
	}{
		{limitOf(gcra.Log, MaxLogCount, 1), nil},
		{limitOf(gcra.Log, MaxLogCount+1, 1), ErrLogCount},
		{limitOf(gcra.Log, -1, 1), gcra.ErrCount},
		{limitOf(gcra.Sliding, 1, -1), gcra.ErrPeriod},
		{limitOf(gcra.Sliding, 1, 0), gcra.ErrZeroRate},
		{limitOf(gcra.Sliding, 1, math.MaxInt64), ErrLongPeriod},
		{monthly, gcra.ErrCalendar},
	} {
		if err := Decide(Throttle, nil, noon, c.limit, 1, new(gcra.Decision), new(Change)); !errors.Is(err, c.want) {
			t.Errorf("%+v: %v, want %v", c.limit, err, c.want)
		}
	}
	if err := Decide(Take, nil, noon, limitOf(gcra.Log, 1, 1), -1, new(gcra.Decision), new(Change)); err != gcra.ErrNegativeQuantity {
		t.Errorf("a negative Take: %v", err)
	}
}
