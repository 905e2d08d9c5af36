package limiter

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

var leased = Limit{Name: "hot", Count: 8000, Period: 8000 * time.Hour, Lease: true}

func TestLeaseSparesTheStore(t *testing.T) {
	for name, lim := range map[string]Limit{
		"within the limit": {Name: "hot", Count: 100_000, Period: time.Second, Lease: true},
		"over the limit":   {Name: "hot", Burst: 200, Count: 2000, Period: time.Second, Lease: true},
		"costly":           {Name: "hot", Burst: 2000, Count: 2000, Period: time.Second, Lease: true, Cost: 50},
		"window":           {Name: "hot", Count: 2000, Period: time.Second, Lease: true, Algorithm: Window},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFakeStore()
				l, _ := f.limiter(t, Config{})
				var got int64
				for range 2000 {
					got += admitted(l, 10, lim)
					time.Sleep(time.Millisecond)
				}
				lim.setDefaults()
				most := min(20_000, (lim.Burst+2*lim.Count)/lim.Cost)
				if lim.Algorithm == Window {
					most = 2 * lim.Count
				}
				if commands := len(f.received()); got > most || got < most*97/100 || commands > 20_000/50 {
					t.Errorf("admitted %d of %d possible, with %d commands", got, most, commands)
				}
			})
		})
	}
}

func TestQuietKeysAndSmallBucketsAreNotLeased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		for range 100 {
			l.Allow(t.Context(), leased)
			time.Sleep(20 * time.Millisecond)
		}
		admitted(l, 100, with(leased, func(l *Limit) { l.Count = 15 }))
		if got := strings.Join(f.received(), "\n"); strings.Contains(got, "TAKE") || f.used(leased) != 100 {
			t.Errorf("the store received:\n%s", got)
		}
	})
}

func TestLeasedTokensGoBack(t *testing.T) {
	for name, end := range map[string]func(*Limiter){
		"when idle":      func(*Limiter) { time.Sleep(26 * time.Millisecond) },
		"when it closes": func(l *Limiter) { l.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFakeStore()
				l, _ := f.limiter(t, Config{})
				for spent := int64(1); spent <= 5000; spent++ {
					l.Allow(t.Context(), leased)
					synctest.Wait()
					if held := f.used(leased) - spent; held < 0 || held > leased.Count/8 || spent > 8 && held == 0 {
						t.Fatalf("it holds %d tokens after %d calls", held, spent)
					}
				}
				end(l)
				if used := f.used(leased); used != 5000 {
					t.Errorf("%d tokens are charged, want 5000", used)
				}
			})
		})
	}
}

func TestLeaseEndsWhileTheStoreIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, r := f.limiter(t, Config{Timeout: 5 * time.Millisecond})
		lim := failing(leased, FailClosed)
		admitted(l, 3000, lim)
		synctest.Wait()
		f.stop(fakeAddr)
		if d, _ := callFor(l, 99*time.Millisecond, lim); d.Source != SourceLease {
			t.Errorf("within the term: %s", summary(d))
		}
		time.Sleep(time.Millisecond)
		for range 100 {
			start := time.Now()
			if d := l.Allow(t.Context(), lim); d.Allowed || time.Since(start) > 5*time.Millisecond {
				t.Fatalf("after the term: %s in %v", summary(d), time.Since(start))
			}
		}
		r.wantHealth(t, "a:1 false")
		f.resume()
		callFor(l, time.Second, lim)
		if d := l.Allow(t.Context(), lim); d.Source != SourceLease {
			t.Errorf("after the fault: %s", summary(d))
		}
	})
}

func TestForbiddenLeaseIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		f.intercept = func(_ string, args []string) string {
			return map[string]string{"CL.PTAKE": "-NOPERM no permissions to run cl.ptake"}[args[0]]
		}
		l, r := f.limiter(t, Config{})
		d, _ := callFor(l, time.Second, leased)
		wantDecision(t, d, "allowed by store, 7000 left")
		if r.wantHealth(t, "a:1 false"); r.logged("rejects a command") != 1 {
			t.Errorf("the log is:\n%s", &r.log)
		}
	})
}

func TestSeveralLeasesShareOneTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		var limits []Limit
		for _, name := range []string{"a", "b", "c", "d"} {
			limits = append(limits, with(leased, func(l *Limit) { l.Name = name }))
		}
		admitted(l, 7, limits...)
		f.stop(fakeAddr)
		start := time.Now()
		if d := l.Allow(t.Context(), limits...); d.Source != SourceLocal || time.Since(start) != defaultTimeout {
			t.Errorf("got %s in %v", summary(d), time.Since(start))
		}
	})
}

func TestLeaseIsNotSpentByARefusedCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{DisableDenyCache: true})
		if got := admitted(l, 1000, leased, daily); got != 100 {
			t.Errorf("admitted %d, want 100", got)
		}
		d := l.Allow(t.Context(), leased)
		settle(t, l, d, "hot", 7)
		if l.Close(); d.Source != SourceLease || f.used(leased) != 107 {
			t.Errorf("%s, and %d tokens are charged, want 107", summary(d), f.used(leased))
		}
	})
}

func TestResetEndsTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := newFakeStore().limiter(t, Config{})
		for _, calls := range []int{3000, 9000} { // holding tokens, and refusing for want of them
			admitted(l, calls, leased)
			synctest.Wait()
			if err := l.Reset(t.Context(), leased); err != nil {
				t.Fatal(err)
			}
			if got := admitted(l, 9000, leased); got != 8000 {
				t.Errorf("admitted %d, want 8000", got)
			}
			l.Reset(t.Context(), leased)
		}
	})
}

func TestLeasesOfManyKeysAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := newFakeStore().limiter(t, Config{})
		for i := range 2000 {
			lim := with(leased, func(l *Limit) { l.Key = fmt.Sprint(i) })
			wantDecision(t, l.Allow(t.Context(), lim), "allowed by store, 7999 left")
		}
		if d, _ := callFor(l, 50*time.Millisecond, leased); d.Source != SourceStore {
			t.Errorf("with a full table: %s", summary(d))
		}
		if d, _ := callFor(l, 100*time.Millisecond, leased); d.Source != SourceLease {
			t.Errorf("once the other keys have left: %s", summary(d))
		}
	})
}

// Holders call in random bursts. No stretch of time sees more than the documented bound, and no
// window more than its count.
func TestLeaseBound(t *testing.T) {
	const holders = 4
	bucket := Limit{Name: "bucket", Burst: 160, Count: 500, Period: time.Second, Lease: true}
	window := Limit{Name: "window", Count: 400, Period: time.Second, Algorithm: Window, Lease: true}
	for seed := range testenv.Size[uint64](3, 10) {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeStore()
			f.latency = 300 * time.Microsecond
			var mu sync.Mutex
			passed := map[string][]time.Time{}
			var running sync.WaitGroup
			for holder := range uint64(holders) {
				l, _ := f.limiter(t, Config{})
				for _, lim := range []Limit{bucket, window} {
					running.Go(func() {
						random := rand.New(rand.NewPCG(seed, holder))
						for range 150 {
							time.Sleep(time.Duration(random.IntN(40_000)) * time.Microsecond)
							for range random.IntN(1 << random.IntN(7)) {
								if l.Allow(t.Context(), lim).Allowed {
									mu.Lock()
									passed[lim.Name] = append(passed[lim.Name], time.Now())
									mu.Unlock()
								}
							}
						}
					})
				}
			}
			running.Wait()

			times := passed["bucket"]
			for i := range times {
				for j := i; j < len(times); j++ {
					// Each holder may also have one call whose reply is on its way.
					bound := bucket.Burst + int64(times[j].Sub(times[i])/(2*time.Millisecond)) + holders*(bucket.Burst/8+1)
					if int64(j-i+1) > bound {
						t.Fatalf("seed %d: %d calls passed in %v", seed, j-i+1, times[j].Sub(times[i]))
					}
				}
			}
			perWindow := make([]int64, 10)
			for _, at := range passed["window"] {
				perWindow[at.Second()]++
			}
			if most := slices.Max(perWindow); most > window.Count || most < window.Count*9/10 || len(times) < 1000 {
				t.Errorf("seed %d: the windows admitted %d, and the bucket %d", seed, perWindow, len(times))
			}
		})
	}
}
