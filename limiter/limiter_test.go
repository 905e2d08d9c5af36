package limiter

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// inEachMode runs a test in process, on a single server and on a cluster. The source that it gets is
// "local" or "store". A bubble's time begins at midnight UTC.
func inEachMode(t *testing.T, test func(t *testing.T, l *Limiter, source string)) {
	for _, mode := range []string{"in process", "single", "cluster"} {
		t.Run(mode, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if mode == "in process" {
					test(t, inProcess(t, Config{LocalShare: 0.1}), "local")
					return
				}
				f := newFakeStore()
				if mode == "cluster" {
					f = newFakeStore("a:1", "b:1", "c:1")
				}
				l, _ := f.limiter(t, Config{DisableDenyCache: true})
				test(t, l, "store")
			})
		})
	}
}

func TestBucket(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, source string) {
		lim := Limit{Name: "api", Key: "alice", Burst: 3, Count: 1, Period: 250 * time.Millisecond}
		costing := func(cost int64) Limit { return with(lim, func(l *Limit) { l.Cost = cost }) }
		wantDecision(t, l.Allow(t.Context(), lim), "allowed by "+source+", 2 left")
		wantDecision(t, l.Allow(t.Context(), costing(3)), "over by "+source+", 2 left, retry in 250ms")
		wantDecision(t, l.Allow(t.Context(), costing(4)), "over by "+source+", 2 left")
		wantDecision(t, l.Allow(t.Context(), costing(math.MaxInt64)), "over by "+source+", 2 left")
		d := l.Allow(t.Context(), costing(2))
		if s := d.Limits[0]; !d.Allowed || s.ResetAfter != 750*time.Millisecond || s.Limit != costing(2) {
			t.Errorf("got %+v", d)
		}
		time.Sleep(249 * time.Millisecond)
		wantDecision(t, l.Allow(t.Context(), lim), "over by "+source+", 0 left, retry in 1ms")
		time.Sleep(time.Millisecond)
		wantDecision(t, l.Allow(t.Context(), lim), "allowed by "+source+", 0 left")
	})
}

func TestWindow(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, source string) {
		lim := with(daily, func(l *Limit) { l.Period = time.Minute })
		time.Sleep(45 * time.Second)
		if got := admitted(l, 120, lim); got != 100 {
			t.Errorf("admitted %d, want 100", got)
		}
		wantDecision(t, l.Allow(t.Context(), lim), "over by "+source+", 0 left, retry in 15s")
		time.Sleep(15 * time.Second)
		wantDecision(t, l.Allow(t.Context(), lim), "allowed by "+source+", 99 left")
	})
}

func TestSeveralLimitsAreAllOrNothing(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, source string) {
		global := Limit{Name: "global", Count: 50, Period: time.Second, Algorithm: Window}
		limits := []Limit{daily, global, with(daily, func(l *Limit) { l.Key = "team" }), hourly}
		if got := admitted(l, 20, limits...); got != 5 {
			t.Errorf("admitted %d, want 5", got)
		}
		d := l.Allow(t.Context(), limits...)
		wantDecision(t, d, "over by "+source+", 0 left, retry in 12m0s")
		var remaining []int64
		for _, s := range d.Limits {
			remaining = append(remaining, s.Remaining)
		}
		want := []int64{95, 45, 95, 0}
		if l.remote != nil && l.remote.client.Clustered() { // the first slot has refused, so no other is asked
			want = []int64{95, 0, 0, 0}
		}
		if d.Decisive != 3 || !slices.Equal(remaining, want) {
			t.Errorf("limit %d is decisive, and %d are left", d.Decisive, remaining)
		}
		if d := l.Allow(t.Context(), limits[:3]...); d.Decisive != 1 || d.Limits[1].Remaining != 44 {
			t.Errorf("got %+v", d)
		}
	})
}

func TestHeadroomShedsLowPriorityFirst(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, _ string) {
		for _, high := range []Limit{daily, {Name: "api", Count: 100, Period: time.Hour}} {
			low := with(high, func(l *Limit) { l.Headroom = 0.07 })
			got := []int64{admitted(l, 200, low), admitted(l, 3, high), admitted(l, 9, low), admitted(l, 9, high)}
			if want := []int64{93, 3, 0, 4}; !slices.Equal(got, want) {
				t.Errorf("%s admitted %d, want %d", high.Name, got, want)
			}
		}
		none := Limit{Name: "tiny", Count: 1, Period: time.Hour, Headroom: 0.5}
		if d := l.Allow(t.Context(), none); !d.OverLimit() || d.RetryAfter != 0 {
			t.Errorf("a call that can never leave its headroom got %s", summary(d))
		}
	})
}

func TestChangedPlanStartsAfresh(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, _ string) {
		admitted(l, 5, hourly)
		for _, change := range []func(*Limit){
			func(l *Limit) { l.Count = 1000 },
			func(l *Limit) { l.Period = time.Minute },
			func(l *Limit) { l.Algorithm = Window },
			func(l *Limit) { l.Algorithm = Sliding },
			func(l *Limit) { l.Algorithm = Log },
			func(l *Limit) { l.Algorithm, l.Period, l.Calendar = Window, 0, Day },
			func(l *Limit) { l.Name = "other" },
		} {
			if lim := with(hourly, change); admitted(l, 5, lim) != 5 {
				t.Errorf("%+v shares the state of another limit", lim)
			}
		}
	})
}

func TestSplitAdmitsExactlyTheLimit(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, _ string) {
		bucket := Limit{Name: "api", Burst: 100, Count: 70, Period: time.Minute, Split: 7}
		window := with(daily, func(l *Limit) { l.Split = 64 })
		for _, lim := range []Limit{bucket, window} {
			for range 2 {
				if got := admitted(l, 300, lim); got != 100 {
					t.Errorf("%s admitted %d, want 100", lim.Name, got)
				}
				if err := l.Reset(t.Context(), lim); err != nil {
					t.Fatal(err)
				}
			}
		}
		admitted(l, 300, bucket)
		time.Sleep(time.Minute)
		if got := admitted(l, 300, bucket); got != 70 {
			t.Errorf("admitted %d after a period, want 70", got)
		}
	})
}

func TestWait(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, source string) {
		lim := Limit{Name: "pace", Burst: 1, Count: 10, Period: time.Second}
		start := time.Now()
		for range 11 {
			wantDecision(t, l.Wait(t.Context(), lim), "allowed by "+source+", 0 left")
		}
		wantDecision(t, l.Wait(t.Context(), with(lim, func(l *Limit) { l.Cost = 2 })), "over by "+source+", 0 left")
		if took := time.Since(start); took != time.Second {
			t.Errorf("took %v, want 1s", took)
		}

		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
		defer cancel()
		d := l.Wait(ctx, lim)
		wantDecision(t, d, "over by "+source+", 0 left, retry in 100ms, error")
		if d.Err != context.DeadlineExceeded {
			t.Errorf("Err is %v", d.Err)
		}

		time.AfterFunc(time.Millisecond, func() { l.Close() })
		if d := l.Wait(t.Context(), lim); d.Allowed || d.Err != ErrClosed {
			t.Errorf("after Close: %s, %v", summary(d), d.Err)
		}
	})
}

func TestCallsThatAreNotChecked(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, source string) {
		if d := l.Allow(t.Context()); !d.Allowed || d.Decisive != -1 || d.OverLimit() {
			t.Errorf("without limits: %+v", d)
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		open := with(hourly, func(l *Limit) { l.OnFailure = FailOpen })
		wantDecision(t, l.Allow(ended, open), "failed by none, error")

		var many []Limit
		for i := range 65 {
			many = append(many, with(hourly, func(l *Limit) { l.Name = fmt.Sprint(i) }))
		}
		for _, limits := range [][]Limit{{open, {Name: "bad"}}, {open, hourly}, many} {
			d := l.Allow(t.Context(), limits...)
			if d.Allowed || d.OverLimit() || !errors.Is(d.Err, ErrInvalidLimit) || d.Decisive != len(limits)-1 {
				t.Errorf("got %s, %v, limit %d", summary(d), d.Err, d.Decisive)
			}
			if err := Validate(limits...); !errors.Is(err, ErrInvalidLimit) {
				t.Errorf("Validate returns %v for a call that fails with %v", err, d.Err)
			}
		}
		wantDecision(t, l.Allow(t.Context(), many[:64]...), "allowed by "+source+", 4 left")
		d := l.Allow(t.Context(), hourly)
		wantDecision(t, d, "allowed by "+source+", 4 left")

		l.Close()
		wantDecision(t, l.Allow(t.Context(), open), "failed by none, error")
		if err1, err2 := l.Reset(t.Context(), hourly), l.Settle(t.Context(), d, "api", 2); err1 != ErrClosed || err2 != ErrClosed {
			t.Errorf("after Close: %v, %v", err1, err2)
		}
	})
}

func TestInvalidLimits(t *testing.T) {
	for want, changes := range map[string][]func(*Limit){
		"Name":       {func(l *Limit) { l.Name = "" }},
		"Algorithm":  {func(l *Limit) { l.Algorithm = Concurrency + 1 }},
		"OnFailure":  {func(l *Limit) { l.OnFailure = 3 }},
		"Count must": {func(l *Limit) { l.Count = 0 }, func(l *Limit) { l.Count = maxTokens + 1 }},
		"Burst must": {func(l *Limit) { l.Burst = -1 }, func(l *Limit) { l.Burst = math.MaxInt64 }},
		"Cost":       {func(l *Limit) { l.Cost = -1 }},
		"Period must": {
			func(l *Limit) { l.Period = 0 }, func(l *Limit) { l.Period = 60 },
			func(l *Limit) { l.Period = time.Second / 3 }, func(l *Limit) { l.Period = maxRefill + time.Hour },
		},
		"nanosecond": {func(l *Limit) { l.Count, l.Period = 1e6+1, time.Millisecond }},
		"of seconds": {func(l *Limit) { l.Algorithm, l.Period = Window, 1500*time.Millisecond }},
		"no Burst":   {func(l *Limit) { l.Algorithm, l.Burst = Window, 4 }},
		"refill":     {func(l *Limit) { l.Burst = 1e7 }},
		"Headroom": {
			func(l *Limit) { l.Headroom = 1 }, func(l *Limit) { l.Headroom = -0.1 },
			func(l *Limit) { l.Headroom = math.NaN() },
		},
		"65535": {func(l *Limit) { l.Verbatim, l.Key = true, strings.Repeat("k", 65536) }},
		"Split": {
			func(l *Limit) { l.Split = -1 }, func(l *Limit) { l.Split = 6 },
			func(l *Limit) { l.Split, l.Count = 65, 100 }, func(l *Limit) { l.Split, l.Verbatim = 2, true },
		},
	} {
		for _, change := range changes {
			lim := with(hourly, change)
			if err := Validate(lim); !errors.Is(err, ErrInvalidLimit) || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want an error about %q", err, want)
			}
		}
	}
}

func TestInvalidLimitIsLoggedOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, r := newFakeStore().limiter(t, Config{})
		for range 90 {
			l.Allow(t.Context(), Limit{Name: "line\nbreak"})
			time.Sleep(time.Second)
		}
		if r.logged("invalid limit\"") != 2 || r.logged("\n") != 2 || r.decisions != 90 {
			t.Errorf("%d decisions were observed, and the log is:\n%s", r.decisions, &r.log)
		}
	})
}

func TestInvalidConfig(t *testing.T) {
	for want, config := range map[string]Config{
		"URL: the scheme": {URL: "http://localhost"},
		"Timeout":         {Timeout: 5}, // nanoseconds, for want of a unit
		"ConnectTimeout":  {ConnectTimeout: -time.Second},
		"MaxPending":      {MaxPending: -1},
		"brace":           {Prefix: "{app}:"},
		"longer":          {Prefix: strings.Repeat("p", 257)},
		"LocalShare":      {LocalShare: math.NaN()},
		"MaxLocalBytes":   {MaxLocalBytes: 64},
		"URL is empty":    {TLS: &tls.Config{}},
	} {
		if _, err := New(config); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error about %q", err, want)
		}
	}
}

// Whatever Validate accepts, the store and the local table can decide, settle and share out.
func TestExtremeLimitsAreDecided(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{LocalShare: minLocalShare})
		random := rand.New(rand.NewPCG(1, 1))
		number := func() int64 { return int64(math.Pow(10, float64(random.IntN(16)))) - random.Int64N(2) }
		for valid := 0; valid < 1500; {
			lim := Limit{
				Name: fmt.Sprint(valid), Count: number(), Burst: number() * random.Int64N(2), Cost: number() % 1000,
				Period: time.Duration(number()%4e12) * time.Millisecond, Algorithm: Algorithm(random.IntN(4)),
				Headroom: maxHeadroom * float64(random.IntN(2)), Split: 64 * random.IntN(2),
			}
			if lim.Algorithm == Window && random.IntN(2) == 0 {
				lim.Period, lim.Calendar = 0, Day+CalendarPeriod(random.IntN(4))
			}
			if Validate(lim) != nil {
				continue
			}
			valid++
			d := l.Allow(t.Context(), lim, with(hourly, func(l *Limit) { l.Key = lim.Name }))
			if err := l.Settle(t.Context(), d, lim.Name, math.MaxInt64); d.Err != nil || err != nil {
				t.Fatalf("%+v: %v, %v", lim, d.Err, err)
			}
			f.answerAll("-OOM")
			lim.Key = "local"
			local := l.Allow(t.Context(), lim)
			f.answerAll("")
			if err := l.Settle(t.Context(), local, lim.Name, math.MaxInt64); local.Source != SourceLocal || err != nil {
				t.Fatalf("%+v: %s, %v, %v", lim, summary(local), local.Err, err)
			}
			if d.Allowed && !local.Allowed {
				t.Fatalf("%+v: the store allows a first call, and the local share does not", lim)
			}
		}
	})
}

// With time passing and windows ending, a Limiter decides the same in process, on a server, on a
// cluster, and with the deny cache. compat_test/library compares it with a real server.
func TestModesAgreeOnRandomHistories(t *testing.T) {
	for seed := range testenv.Size[uint64](10, 30) {
		synctest.Test(t, func(t *testing.T) {
			single, _ := newFakeStore().limiter(t, Config{DisableDenyCache: true})
			cached, _ := newFakeStore().limiter(t, Config{})
			cluster, _ := newFakeStore("a:1", "b:1").limiter(t, Config{})
			limiters := []*Limiter{inProcess(t, Config{}), single, cached, cluster}
			random := rand.New(rand.NewPCG(seed, 0))
			rules := []Limit{
				{Name: "a", Burst: 4, Count: 3, Period: 700 * time.Millisecond},
				{Name: "b", Count: 9, Period: 5 * time.Second},
				{Name: "c", Count: 6, Period: time.Second, Algorithm: Window},
				{Name: "d", Count: 20, Period: 7 * time.Second, Algorithm: Window},
				{Name: "e", Count: 8, Period: 2 * time.Second, Algorithm: Sliding},
				{Name: "f", Count: 7, Period: 3 * time.Second, Algorithm: Log},
				{Name: "g", Count: 90, Calendar: Month, Algorithm: Window},
			}
			var last [4]Decision
			for step := range 400 {
				// Steps of 20 ms, offset by 10, stay clear of the margin at a window's end.
				time.Sleep(time.Duration(random.IntN(8)) * 20 * time.Millisecond)
				if step == 0 {
					time.Sleep(10 * time.Millisecond)
				}
				var limits []Limit
				for _, i := range random.Perm(len(rules))[:1+random.IntN(3)] {
					lim := rules[i]
					lim.Key, lim.Cost, lim.Headroom = fmt.Sprint(random.IntN(2)), random.Int64N(6), 0.25*float64(random.IntN(2))
					limits = append(limits, lim)
				}
				action, cost := random.IntN(20), random.Int64N(8)
				for i, l := range limiters {
					var err error
					switch {
					case action == 0:
						err = l.Reset(t.Context(), limits[0])
					case action < 5 && last[i].Allowed:
						err = l.Settle(t.Context(), last[i], last[i].Limits[0].Name, cost)
					default:
						last[i] = l.Allow(t.Context(), limits...)
						got, want := last[i], last[0]
						exact := got.Source != SourceCache
						stopped := slices.ContainsFunc(got.Limits, func(s Status) bool { return s.Source == SourceNone })
						if got.Allowed != want.Allowed || exact && !stopped && got.RetryAfter != want.RetryAfter ||
							exact && got.Limits[0].Remaining != want.Limits[0].Remaining {
							t.Fatalf("seed %d, step %d, limiter %d:\n got %+v\nwant %+v", seed, step, i, got, want)
						}
						err = got.Err
					}
					if err != nil {
						t.Fatalf("seed %d, step %d, limiter %d: %v", seed, step, i, err)
					}
				}
			}
		})
	}
}

func BenchmarkAllowInProcess(b *testing.B) {
	l := inProcess(b, Config{})
	lim := Limit{Name: "api", Key: "alice", Count: 1e9, Period: time.Second}
	b.ReportAllocs()
	for b.Loop() {
		l.Allow(b.Context(), lim)
	}
}
