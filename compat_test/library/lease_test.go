package compat_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testenv"
	"github.com/cellserver/cellserver/limiter"
)

func leasedLimit(algorithm limiter.Algorithm, key string, count int64) limiter.Limit {
	lim := longLimit(algorithm, "hot", key, count)
	lim.Lease = true
	return lim
}

// spendUntilLeased calls until a lease decides, and returns the number of calls. It fails if the
// tokens run out first, which needs a machine so slow that the key never counts as busy.
func spendUntilLeased(t testing.TB, l *watchedLimiter, lim limiter.Limit) (allowed int64, err error) {
	for {
		d := l.Allow(t.Context(), lim)
		if !d.Allowed {
			return allowed, fmt.Errorf("no lease in %d calls: %s", allowed, verdictOf(d))
		}
		if allowed++; d.Source == limiter.SourceLease {
			return allowed, nil
		}
	}
}

// TestLimiterLeases checks the bounds that gcra/doc.go gives for leases, and that no token is lost.
func TestLimiterLeases(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	onBothStores(t, func(t *testing.T, start storeStarter) {
		s := start(t)
		for algorithm, name := range algorithmNames {
			t.Run(name+" is not exceeded", func(t *testing.T) { testLeasesAdmitExactly(t, s, algorithm) })
			t.Run(name+" gets tokens back", func(t *testing.T) { testLeasesAreReturned(t, s, algorithm) })
		}
		t.Run("a bucket that refills", func(t *testing.T) { testLeaseBoundOverTime(t, s) })
	})
}

func testLeasesAdmitExactly(t *testing.T, s limiterStore, algorithm limiter.Algorithm) {
	count := testenv.Size[int64](8000, 200_000)
	waitFor(t, "leases are used", func() bool {
		limiters, lim := openTwenty(t, s.url()), leasedLimit(algorithm, newIdentity(), count)
		allowed, leased := offerCalls(t, limiters, 3*count/2, lim)
		for _, l := range limiters {
			l.Close()
		}
		if allowed > count {
			t.Errorf("%d calls are allowed, and the limit is %d", allowed, count)
		}
		s.wantCharged(t, lim, allowed)
		return leased > 0 || t.Failed()
	})
}

func testLeasesAreReturned(t *testing.T, s limiterStore, algorithm limiter.Algorithm) {
	l := openLimiter(t, limiter.Config{URL: s.url()})
	lim := leasedLimit(algorithm, newIdentity(), 100_000)
	first, err := spendUntilLeased(t, l, lim)
	if err != nil {
		t.Fatal(err)
	}
	waitFor(t, "an idle holder returns its tokens", func() bool { return s.charged(t, lim)[0] == first })
	second, err := spendUntilLeased(t, l, lim)
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Error(err)
	}
	s.wantCharged(t, lim, first+second)
}

// A callSpan is the time within which a call was decided.
type callSpan struct{ from, to time.Duration }

func testLeaseBoundOverTime(t *testing.T, s limiterStore) {
	const burst, perSecond, holders = 800, 2000, 4
	lim := leasedLimit(limiter.GCRA, newIdentity(), perSecond)
	lim.Burst, lim.Period = burst, time.Second
	var (
		mu      sync.Mutex
		allowed []callSpan
		callers sync.WaitGroup
	)
	began := time.Now()
	for range holders {
		l := openLimiter(t, limiter.Config{URL: s.url()})
		callers.Go(func() {
			for end := time.Now().Add(testenv.Size(time.Second, 5*time.Second)); time.Now().Before(end); {
				from := time.Since(began)
				if !l.Allow(t.Context(), lim).Allowed {
					time.Sleep(time.Millisecond)
					continue
				}
				mu.Lock()
				allowed = append(allowed, callSpan{from, time.Since(began)})
				mu.Unlock()
			}
		})
	}
	callers.Wait()
	if len(allowed) == 0 {
		t.Fatal("no call is allowed")
	}
	// The spans are in the order of their ends. Only calls that lie wholly within a stretch count,
	// so a slow machine cannot make one look fuller than it was.
	check := func(from time.Duration, extra int) {
		calls := 0
		for _, call := range allowed {
			if call.from < from {
				continue
			}
			calls++
			if most := float64(burst+extra) + perSecond*(call.to-from).Seconds(); float64(calls) > most {
				t.Fatalf("%d calls are allowed from %v to %v, want at most %.0f", calls, from, call.to, most)
			}
		}
	}
	check(0, 0)
	for calls := range slices.Chunk(allowed, 10) {
		check(calls[0].from, holders*burst/8)
	}
}

// holderURLVariable makes TestLimiterKilledHolders act as a holder, and names its store.
const holderURLVariable = "CELLSERVER_TEST_LEASE_HOLDER"

// TestLimiterKilledHolders: a process that is killed costs the others at most an eighth of the
// bucket, and they can use all the rest.
func TestLimiterKilledHolders(t *testing.T) {
	testenv.SkipUnlessAll(t)
	const burst, holders = 16_000, 4
	lim := leasedLimit(limiter.GCRA, "shared", burst)
	if url := os.Getenv(holderURLVariable); url != "" {
		dieHoldingLease(t, url, lim)
	}
	t.Parallel()
	s := startSingleStore(t)
	holderURL := s.addUser(t, limiterRules) // the user tells its connections from the test's
	waitFor(t, "a holder dies with tokens", func() bool {
		s[0].do(t, "FLUSHALL")
		var allowed, lost int64
		for range holders {
			allowed += runHolder(t, s, holderURL)
			loss := s.charged(t, lim)[0] - allowed - lost
			if loss < 0 || loss > burst/8 {
				t.Fatalf("a holder took %d tokens more than it spent, want 0 to %d", loss, burst/8)
			}
			lost += loss
		}
		survivor, plain := openLimiter(t, limiter.Config{URL: s.url()}), lim
		defer survivor.Close()
		plain.Lease, plain.Cost = false, burst-allowed-lost
		survivor.mustAllow(t, plain)
		survivor.mustRefuse(t, lim)
		t.Logf("%d holders spent %d tokens and lost %d", holders, allowed, lost)
		return lost > 0
	})
}

// runHolder runs a holder until it is killed, and returns the number of calls that it allowed.
func runHolder(t *testing.T, s limiterStore, url string) (allowed int64) {
	t.Helper()
	holder := testenv.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	// A killed process cannot remove its temporary folder.
	holder.Env = append(os.Environ(), holderURLVariable+"="+url, "TMPDIR="+t.TempDir())
	out, ending := holder.CombinedOutput()
	if _, err := fmt.Sscanf(string(out), "allowed %d\n", &allowed); err != nil || ending == nil {
		t.Fatalf("the holder ends with %v:\n%s", ending, out)
	}
	waitFor(t, "the holder's last commands have run", func() bool {
		return !strings.Contains(s[0].do(t, "CLIENT", "LIST"), "user="+appUser)
	})
	return allowed
}

// dieHoldingLease kills its own process with SIGKILL. A signal from the parent would often come too
// late, since an idle holder returns its tokens within milliseconds.
func dieHoldingLease(t *testing.T, url string, lim limiter.Limit) {
	l := openLimiter(t, limiter.Config{URL: url})
	var allowed int64
	for allowed < lim.Count/10 { // long enough for its leases to grow
		calls, err := spendUntilLeased(t, l, lim)
		if err != nil {
			t.Fatal(err)
		}
		allowed += calls
	}
	self, err := os.FindProcess(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	fmt.Println("allowed", allowed)
	t.Fatal(self.Kill())
}
