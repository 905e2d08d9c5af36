package limiter

import (
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

var (
	sliding = Limit{Name: "search", Key: "alice", Count: 100, Period: time.Minute, Algorithm: Sliding}
	logins  = Limit{Name: "login", Key: "alice", Count: 3, Period: time.Minute, Algorithm: Log}
	monthly = Limit{Name: "plan", Key: "alice", Count: 10, Calendar: Month, Algorithm: Window}
)

func inZone(t *testing.T, lim Limit, name string) Limit {
	t.Helper()
	zone, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	lim.Zone = zone
	return lim
}

func mustSettle(t *testing.T, l *Limiter, d Decision, cost int64) {
	t.Helper()
	if err := l.Settle(t.Context(), d, d.Limits[0].Name, cost); err != nil {
		t.Fatal(err)
	}
}

func wantLeft(t *testing.T, l *Limiter, lim Limit, want int64) {
	t.Helper()
	if d := l.Allow(t.Context(), costing(lim, 0)); d.Err != nil || d.Limits[0].Remaining != want {
		t.Errorf("%s: %s, want %d left", lim.Name, summary(d), want)
	}
}

func TestSliding(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, source string) {
		admitted(l, 80, sliding)
		time.Sleep(75 * time.Second)
		wantDecision(t, l.Allow(t.Context(), costing(sliding, 30)), "allowed by "+source+", 10 left")
		wantDecision(t, l.Allow(t.Context(), costing(sliding, 14)), "over by "+source+", 10 left, retry in 3s")
		time.Sleep(3 * time.Second)
		wantDecision(t, l.Allow(t.Context(), costing(sliding, 14)), "allowed by "+source+", 0 left")
	})
}

func TestLog(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, source string) {
		for range 3 {
			admitted(l, 1, logins)
			time.Sleep(10 * time.Second)
		}
		wantDecision(t, l.Allow(t.Context(), logins), "over by "+source+", 0 left, retry in 30s")
		time.Sleep(30 * time.Second)
		wantDecision(t, l.Allow(t.Context(), logins), "allowed by "+source+", 0 left")
		wantDecision(t, l.Allow(t.Context(), logins), "over by "+source+", 0 left, retry in 10s")
	})
}

// A bubble's time begins on Saturday, 1 January 2000.
func TestCalendar(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, _ string) {
		const day = 24 * time.Hour
		for period, left := range map[CalendarPeriod]time.Duration{Day: day, Week: 2 * day, Month: 31 * day, Year: 366 * day} {
			lim := with(monthly, func(l *Limit) { l.Calendar = period })
			for lim, want := range map[Limit]time.Duration{lim: left, inZone(t, lim, "Europe/Berlin"): left - time.Hour} {
				if got, d := admitted(l, 12, lim), l.Allow(t.Context(), lim); got != 10 || d.RetryAfter != want {
					t.Errorf("%v in %v: admitted %d, then %s", period, lim.Zone, got, summary(d))
				}
			}
		}
		if admitted(l, 1, inZone(t, monthly, "UTC")) != 0 {
			t.Error("UTC by name has a state of its own")
		}
	})
}

func TestAlgorithmsMixAllOrNothing(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, source string) {
		limits := []Limit{hourly, daily, sliding, inZone(t, monthly, "Asia/Tokyo"), logins}
		for _, lim := range slices.Clone(limits) { // in other slots, which a refusal has to refund
			limits = append(limits, with(lim, func(l *Limit) { l.Key, l.Count = "team", 50 }))
		}
		admitted(l, 9, limits...)
		d := l.Allow(t.Context(), limits...)
		wantDecision(t, d, "over by "+source+", 0 left, retry in 1m0s")
		for _, lim := range limits {
			wantLeft(t, l, lim, lim.Count-3)
		}
	})
}

func TestFeaturesOfEachAlgorithm(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, source string) {
		for _, lim := range []Limit{sliding, logins, monthly} {
			lim.Count = 100
			low, split := with(lim, func(l *Limit) { l.Headroom = 0.07 }), with(lim, func(l *Limit) { l.Split, l.Key = 7, "hot" })
			got := []int64{admitted(l, 110, low), admitted(l, 9, lim), admitted(l, 120, split)}
			if want := []int64{93, 7, 100}; !slices.Equal(got, want) {
				t.Errorf("%s admitted %d, want %d", lim.Name, got, want)
			}
			wantDecision(t, l.Allow(t.Context(), costing(lim, 0)), "allowed by "+source+", 0 left")
			if l.Debit(t.Context(), costing(lim, 5)).Allowed || l.Allow(t.Context(), costing(lim, 0)).Allowed {
				t.Errorf("%s is not overdrawn", lim.Name)
			}
			wantDecision(t, l.Credit(t.Context(), costing(lim, 25)), "allowed by "+source+", 20 left")
			if err := l.Reset(t.Context(), lim, split); err != nil || admitted(l, 120, split) != 100 {
				t.Errorf("%s is not full after Reset: %v", lim.Name, err)
			}
			wantLeft(t, l, lim, 100)
		}
	})
}

func TestRefundDeadlines(t *testing.T) {
	for _, c := range []struct {
		lim      Limit
		deadline time.Duration // for a charge 20.5 s into the last minute of a month
		left     int64         // after it, with 2 more taken then
	}{
		{sliding, time.Minute, 96},
		{logins, 80500 * time.Millisecond, 1},
		{monthly, time.Minute, 8},
	} {
		// Several limits in a call make the store round its times to seconds.
		for _, others := range [][]Limit{nil, {hourly}} {
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(31*24*time.Hour - time.Minute)
				onStore, _ := newFakeStore().limiter(t, Config{})
				limiters, start := []*Limiter{inProcess(t, Config{}), onStore}, time.Now()
				time.Sleep(20500 * time.Millisecond)
				var decisions []Decision
				for _, l := range limiters {
					decisions = append(decisions, l.Allow(t.Context(), append([]Limit{costing(c.lim, 3)}, others...)...))
				}
				time.Sleep(time.Until(start.Add(c.deadline - 10*time.Millisecond)))
				for i, l := range limiters {
					mustSettle(t, l, decisions[i], 2)
					wantLeft(t, l, c.lim, c.lim.Count-2)
				}
				time.Sleep(20 * time.Millisecond)
				for i, l := range limiters {
					admitted(l, 2, c.lim)
					mustSettle(t, l, decisions[i], 0)
					wantLeft(t, l, c.lim, c.left)
				}
			})
		}
	}
}

func TestSettleDownAfterFreeCall(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, _ string) {
		for _, lim := range []Limit{hourly, daily, sliding, logins, monthly} {
			d := l.Allow(t.Context(), costing(lim, 0))
			time.Sleep(time.Second)
			mustSettle(t, l, d, 3)
			mustSettle(t, l, d, 1)
			wantLeft(t, l, lim, lim.Count-1)
		}
	})
}

func TestOverdraftOfLogKeepsOtherCalls(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, _ string) {
		admitted(l, 1, logins)
		d := l.Allow(t.Context(), logins)
		mustSettle(t, l, d, math.MaxInt64)
		wantLeft(t, l, logins, 0)
		mustSettle(t, l, d, 1)
		wantLeft(t, l, logins, 1)
	})
}

func TestDenyCacheKeepsUnevenWaitsExact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := newFakeStore().limiter(t, Config{})
		for range 3 {
			admitted(l, 1, logins)
			time.Sleep(10 * time.Second)
		}
		wantDecision(t, l.Allow(t.Context(), logins), "over by store, 0 left, retry in 30s")
		wantDecision(t, l.Allow(t.Context(), logins), "over by cache, 0 left, retry in 30s")
		wantDecision(t, l.Allow(t.Context(), costing(logins, 4)), "over by cache, 0 left")
		wantDecision(t, l.Allow(t.Context(), costing(logins, 2)), "over by store, 0 left, retry in 40s")
		admitted(l, 100, sliding)
		wantDecision(t, l.Allow(t.Context(), sliding), "over by store, 0 left, retry in 30.6s")
		wantDecision(t, l.Allow(t.Context(), costing(sliding, 10)), "over by store, 0 left, retry in 36s")
	})
}

func TestLeaseOnSlidingAndCalendar(t *testing.T) {
	for _, lim := range []Limit{sliding, monthly} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeStore()
			l, _ := f.limiter(t, Config{})
			lim.Count, lim.Lease = 1000, true
			admitted(l, 500, lim)
			time.Sleep(time.Second)
			if used, commands := f.used(lim), len(f.received()); used != 500 || commands > 100 {
				t.Errorf("%s: 500 calls took %d tokens in %d commands", lim.Name, used, commands)
			}
			if got := admitted(l, 700, lim); got != 500 {
				t.Errorf("%s admitted %d more, want 500", lim.Name, got)
			}
			if d := l.Allow(t.Context(), costing(lim, 10)); lim.Algorithm == Sliding && d.RetryAfter != 59600*time.Millisecond {
				t.Errorf("got %s", summary(d))
			}
		})
	}
}

func TestOlderStoreDegrades(t *testing.T) {
	for word, lim := range map[string]Limit{"SLIDING": sliding, "LOG": logins, "MONTH": monthly} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeStore()
			l, r := f.limiter(t, Config{LocalShare: 0.5})
			lim.Count = 10
			l.Allow(t.Context(), with(lim, func(l *Limit) { l.Key = "other" }), with(daily, func(l *Limit) { l.Key = "other" }))
			f.answerAll("-Cell error: Store error: Couldn't parse as integer: " + word)
			if got := admitted(l, 4, lim) + admitted(l, 4, lim, daily); got != 5 {
				t.Errorf("%s: the local share admitted %d, want 5", word, got)
			}
			for mode, want := range map[FailureMode]string{FailOpen: "allowed by fail_open, error", FailClosed: "failed by fail_closed, error"} {
				d := l.Allow(t.Context(), with(lim, func(l *Limit) { l.OnFailure = mode }))
				if wantDecision(t, d, want); !errors.Is(d.Err, ErrUnsupported) || !strings.Contains(d.Err.Error(), "does not know "+word) {
					t.Errorf("Err is %v", d.Err)
				}
			}
			f.answerAll("")
			f.received()
			wantDecision(t, l.Allow(t.Context(), hourly), "allowed by store, 4 left")
			if got := f.received(); !strings.HasPrefix(got[0], "CL.PTHROTTLE") || r.logged("rejects") != 1 {
				t.Errorf("sent %q, and logged:\n%s", got, &r.log)
			}
		})
	}
}

func TestKeysAndCommandsOfEachAlgorithm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		l.Allow(t.Context(), sliding, logins, monthly, inZone(t, monthly, "Europe/Berlin"))
		want := "CL.MTHROTTLE rl:{alice}:search:s/1m SLIDING 100 60 1 rl:{alice}:login:l/1m LOG 3 60 1 " +
			"rl:{alice}:plan:w/month WINDOW 10 MONTH 1 rl:{alice}:plan:w/month@Europe/Berlin WINDOW 10 MONTH@Europe/Berlin 1"
		if got := f.received(); !slices.Equal(got, []string{want}) {
			t.Errorf("sent %q", got)
		}
	})
}

func TestInvalidAlgorithmSettings(t *testing.T) {
	zoned := func(zone *time.Location) Limit { return with(monthly, func(l *Limit) { l.Zone = zone }) }
	for want, limits := range map[string][]Limit{
		"of seconds": {
			with(sliding, func(l *Limit) { l.Period = 1500 * time.Millisecond }),
			with(logins, func(l *Limit) { l.Period = time.Millisecond }),
		},
		"no Burst":         {with(sliding, func(l *Limit) { l.Burst = 1 }), with(logins, func(l *Limit) { l.Burst = 9 })},
		"at most 1000":     {with(logins, func(l *Limit) { l.Count = 1001 })},
		"Lease":            {with(logins, func(l *Limit) { l.Lease = true })},
		"unknown Calendar": {with(monthly, func(l *Limit) { l.Calendar = Year + 1 })},
		"only a Window":    {with(monthly, func(l *Limit) { l.Algorithm = GCRA }), with(monthly, func(l *Limit) { l.Algorithm = Sliding })},
		"no Period":        {with(monthly, func(l *Limit) { l.Period = time.Hour })},
		"needs a Calendar": {with(daily, func(l *Limit) { l.Zone = time.UTC })},
		"nanosecond":       {with(monthly, func(l *Limit) { l.Calendar, l.Count = Day, int64(12*time.Hour)+1 })},
		"IANA": {
			zoned(time.Local), zoned(new(time.Location)), zoned(time.FixedZone("", 0)), zoned(time.FixedZone("UTC", 3600)),
			zoned(time.FixedZone("CET", 3600)), zoned(time.FixedZone("Asia/Tokyo", 9*3600)), zoned(time.FixedZone("UTC+2", 7200)),
		},
	} {
		for _, lim := range limits {
			if err := Validate(lim); !errors.Is(err, ErrInvalidLimit) || !strings.Contains(err.Error(), want) {
				t.Errorf("%+v: got %v, want an error about %q", lim, err, want)
			}
		}
	}
	l := inProcess(t, Config{})
	largest := []Limit{
		with(logins, func(l *Limit) { l.Count = 1000 }),
		with(monthly, func(l *Limit) { l.Calendar, l.Count = Day, int64(12*time.Hour) }),
	}
	if d := l.Allow(t.Context(), largest...); !d.Allowed {
		t.Error(d.Err)
	}
}

// The one allocation is Decision.Limits.
func TestAllocationsInProcess(t *testing.T) {
	l := inProcess(t, Config{})
	for _, lim := range []Limit{hourly, daily, sliding, logins, inZone(t, monthly, "America/New_York")} {
		least := math.Inf(1) // under the race detector, pools drop some of what they are given
		for range 50 {
			least = min(least, testing.AllocsPerRun(1, func() { l.Allow(t.Context(), lim) }))
		}
		if least != 1 {
			t.Errorf("%s: %v allocations", lim.Name, least)
		}
	}
}
