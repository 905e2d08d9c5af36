package limiter

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// Callers use every feature at once while the cluster stalls, loses connections and moves its
// masters, and the Limiter is closed under them. No call takes longer than a timeout for each slot
// and one for its refunds, counted anew if its connection is closed or a new master is found. None
// that must fail closed is allowed without the store's tokens.
func TestCallsAmidFaults(t *testing.T) {
	const (
		timeout = 5 * time.Millisecond
		// A queued call gets this much more if a batch is answered in the instant of its deadline.
		recheck = 2 * time.Millisecond
	)
	rules := []Limit{
		{Name: "lease", Count: 4000, Period: time.Second, Lease: true, OnFailure: FailClosed},
		{Name: "split", Count: 900, Period: time.Second, Split: 3, Lease: true},
		{Name: "window", Count: 200, Period: time.Second, Algorithm: Window, OnFailure: FailClosed},
		{Name: "small", Count: 20, Period: time.Second, OnFailure: FailOpen},
	}
	for seed := range testenv.Sizes[uint64](1, 2, 10) {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeStore("a:1", "b:1")
			f.latency = 200 * time.Microsecond
			var countedFrom atomic.Int64
			isKnown := map[string]bool{}
			f.dialed = func(addr string) {
				if !isKnown[addr] {
					isKnown[addr] = true
					countedFrom.Store(time.Now().UnixNano())
				}
			}
			l, _ := f.limiter(t, Config{Timeout: timeout, MaxPending: 100})
			var callers sync.WaitGroup
			for caller := range uint64(12) {
				callers.Go(func() {
					random := rand.New(rand.NewPCG(seed, caller))
					for d := (Decision{}); d.Err != ErrClosed; time.Sleep(time.Duration(random.IntN(5000)) * time.Microsecond) {
						var limits []Limit
						for _, i := range random.Perm(len(rules))[:1+random.IntN(3)] {
							limits = append(limits, with(rules[i], func(l *Limit) { l.Key = fmt.Sprint(random.IntN(3)) }))
						}
						ctx, cancel := context.WithTimeout(t.Context(), time.Duration(random.IntN(30_000))*time.Microsecond)
						start := time.Now()
						d = l.Allow(ctx, limits...)
						if min(time.Since(start), time.Since(time.Unix(0, countedFrom.Load()))) > time.Duration(2*len(limits)-1)*timeout+recheck {
							t.Errorf("seed %d: %s took %v", seed, summary(d), time.Since(start))
						}
						for _, s := range d.Limits {
							if d.Allowed && s.OnFailure == FailClosed && s.Source != SourceStore && s.Source != SourceLease {
								t.Errorf("seed %d: %s was allowed by %v", seed, s.Name, s.Source)
							}
						}
						switch random.IntN(50) {
						case 0:
							l.Reset(ctx, limits...)
						case 1, 2, 3:
							l.Settle(ctx, d, limits[0].Name, random.Int64N(3))
						}
						cancel()
					}
				})
			}
			random := rand.New(rand.NewPCG(seed, 99))
			for round := range 30 {
				time.Sleep(time.Duration(random.IntN(200)) * time.Millisecond)
				f.resume()
				switch master := random.IntN(2); random.IntN(5) {
				case 0:
					f.stop(f.masters[master])
				case 1:
					countedFrom.Store(time.Now().UnixNano())
					f.set(f.cutConnections)
				case 2:
					f.set(func() { f.masters[master] = fmt.Sprint("n", round, ":1") })
				}
			}
			l.Close()
			callers.Wait()
		})
	}
}
