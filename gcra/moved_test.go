package gcra

import (
	"fmt"
	"testing"
	"time"
)

// underData returns a limit in a zone to which some version of the data gives that offset.
func underData(period CalendarPeriod, count int64, offset time.Duration, isSole bool) *Limit {
	zone := time.FixedZone("America/Vancouver", int(offset.Seconds()))
	return &Limit{Window: true, Count: count, SolePeriod: isSole, Calendar: &Calendar{Period: period, Zone: zone}}
}

func usedUnder(t *testing.T, limit *Limit, stored, now int64) int64 {
	t.Helper()
	s, err := limit.Standing(stored, now)
	if err != nil {
		t.Fatal(err)
	}
	return s.Limit - s.Remaining + s.Owed
}

func TestMovedEndKeepsTheCount(t *testing.T) {
	now := instantOf(t, "2027-01-06T20:00:00Z")
	for period := Day; period <= Year; period++ {
		for move := -4 * time.Hour; move <= 4*time.Hour; move += 15 * time.Minute {
			for _, isSole := range []bool{false, true} {
				const count = 800_000_000
				nodes := [2]*Limit{underData(period, count, -8*time.Hour, isSole), underData(period, count, -8*time.Hour+move, isSole)}
				stored, want := now, int64(0)
				for i, step := range []struct {
					function         decider
					quantity, change int64
				}{
					{Decide, 1, 1}, {Decide, 1, 1}, {Decide, -1, -1}, {Decide, count, 0}, {Decide, 0, 0},
					{Take, count, count - 1}, {Debit, 500, 500}, {Debit, -100, -100}, {Decide, 1, 0},
				} {
					var d Decision
					if err := step.function(stored, now, nodes[i%2], step.quantity, &d); err != nil {
						t.Fatal(err)
					}
					if want += step.change; d.Write == Store {
						stored = d.TAT
					}
					if a, b := usedUnder(t, nodes[0], stored, now), usedUnder(t, nodes[1], stored, now); a != want || b != want {
						t.Fatalf("%v moved by %v, sole %v: after step %d the nodes read %d and %d, want %d", period, move, isSole, i, a, b, want)
					}
					if step.change != 0 && stored != nodes[i%2].Calendar.End(now)+want {
						t.Fatalf("%v moved by %v: step %d has not stored its count behind its own end", period, move, i)
					}
				}
			}
		}
	}
}

// In the hour between two ends, the nodes are in different periods, and neither may count the other's.
func TestMovedEndDoesNotCountAnotherPeriod(t *testing.T) {
	for period := Day; period <= Year; period++ {
		early, late := underData(period, 1000, -4*time.Hour, true), underData(period, 1000, -8*time.Hour, true)
		between := early.Calendar.End(instantOf(t, "2027-01-06T20:00:00Z"))
		for _, used := range []int64{1000, int64(late.Calendar.shortest().nanos) - int64(offsetStep) + 1000} {
			if got := usedUnder(t, early, late.Calendar.End(between)+used, between); got != 0 {
				t.Errorf("%v: %d of the previous period read as %d, want 0", period, used, got)
			}
		}
		if got := usedUnder(t, late, early.Calendar.End(between)+1000, between); got != 0 {
			t.Errorf("%v: 1000 of the next period read as %d, want 0", period, got)
		}
		if got := usedUnder(t, late, between+7, between+7); got != 0 {
			t.Errorf("%v: a missing key reads as %d, want 0", period, got)
		}
	}
}

func TestLargeNumbersKeepTheirMeaning(t *testing.T) {
	const hour = int64(time.Hour)
	now := instantOf(t, "2027-01-06T20:00:00Z")
	inUTC := &Limit{Window: true, Count: 1000, SolePeriod: true, Calendar: &Calendar{Period: Month}}
	monthly := func(count int64) *Limit { return underData(Month, count, time.Hour, true) }
	for _, c := range []struct {
		why          string
		limit        *Limit
		number, want int64
	}{
		{"UTC never moves", inUTC, hour + 5, hour + 5},
		{"a quota of bytes", monthly(5e12), hour + 5, hour + 5},
		{"an overdraft", monthly(8e11), 9.5e11, 9.5e11},
		{"1,000 times the count", monthly(hour/1000 + 1), hour + 5, hour + 5},
		{"over 1,000 times the count", monthly(hour / 1000), hour + 5, 5},
		{"a moved overdraft", monthly(2e9), hour + 4e9, 4e9},
		{"too large a remainder", monthly(1000), hour + 1e9, hour + 1e9},
		{"no remainder", monthly(1000), hour, hour},
		{"too far for a move", monthly(1000), 17*hour/4 + 5, 17*hour/4 + 5},
		{"too early for a move", monthly(1000), -17*hour/4 + 5, 0},
		{"a later end of a quota of bytes", monthly(5e12), -hour + 8e11, 8e11},
	} {
		if got := usedUnder(t, c.limit, c.limit.Calendar.End(now)+c.number, now); got != c.want {
			t.Errorf("%s: the number %d reads as %d, want %d", c.why, c.number, got, c.want)
		}
	}
}

func TestDebtNeverWrapsAround(t *testing.T) {
	now, limit := instantOf(t, "2027-01-06T20:00:00Z"), underData(Month, 1000, time.Hour, true)
	const step, skipped = int64(offsetStep), maxSmallCount
	for _, c := range []struct{ used, quantity, want int64 }{
		{step - 1, 1, step}, {step, 1, step + skipped + 1}, {step + skipped + 1, 1, step + skipped + 2},
		{step + skipped + 1, -1, step + skipped + 1}, {step + 2*skipped, -2 * skipped, step},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			var d Decision
			err := Debit(limit.Calendar.End(now)+c.used, now, limit, c.quantity, &d)
			if got := usedUnder(t, limit, d.TAT, now); err != nil || !d.Limited || got != c.want {
				t.Errorf("got %d used, limited %v, error %v; want %d and limited", got, d.Limited, err, c.want)
			}
		})
	}
}
