package library_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// TestLimiterLeases checks the bounds that gcra/doc.go gives for leases, and that no token is lost.
func TestLimiterLeases(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	harness.OnBothStores(t, func(t *testing.T, start harness.StoreStarter) {
		s := start(t)
		for algorithm, name := range harness.AlgorithmNames {
			t.Run(name+" is not exceeded", func(t *testing.T) { testLeasesAdmitExactly(t, s, algorithm) })
			t.Run(name+" gets tokens back", func(t *testing.T) { testLeasesAreReturned(t, s, algorithm) })
		}
		t.Run("a bucket that refills", func(t *testing.T) { testLeaseBoundOverTime(t, s) })
	})
}

func testLeasesAdmitExactly(t *testing.T, s harness.Store, algorithm limiter.Algorithm) {
	count := testenv.Size[int64](8000, 200_000)
	harness.WaitFor(t, "leases are used", func() bool {
		limiters, lim := openTwenty(t, s.URL()), harness.LeasedLimit(algorithm, harness.NewIdentity(), count)
		allowed, leased := offerCalls(t, limiters, 3*count/2, lim)
		for _, l := range limiters {
			l.Close()
		}
		if allowed > count {
			t.Errorf("%d calls are allowed, and the limit is %d", allowed, count)
		}
		s.WantCharged(t, lim, allowed)
		return leased > 0 || t.Failed()
	})
}

func testLeasesAreReturned(t *testing.T, s harness.Store, algorithm limiter.Algorithm) {
	l := harness.OpenLimiter(t, limiter.Config{URL: s.URL()})
	lim := harness.LeasedLimit(algorithm, harness.NewIdentity(), 100_000)
	first, err := harness.SpendUntilLeased(t, l, lim)
	if err != nil {
		t.Fatal(err)
	}
	harness.WaitFor(t, "an idle holder returns its tokens", func() bool { return s.Charged(t, lim)[0] == first })
	second, err := harness.SpendUntilLeased(t, l, lim)
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Error(err)
	}
	s.WantCharged(t, lim, first+second)
}

// A callSpan is the time within which a call was decided.
type callSpan struct{ from, to time.Duration }

func testLeaseBoundOverTime(t *testing.T, s harness.Store) {
	const burst, perSecond, holders = 800, 2000, 4
	lim := harness.LeasedLimit(limiter.GCRA, harness.NewIdentity(), perSecond)
	lim.Burst, lim.Period = burst, time.Second
	var (
		mu      sync.Mutex
		allowed []callSpan
		callers sync.WaitGroup
	)
	began := time.Now()
	for range holders {
		l := harness.OpenLimiter(t, limiter.Config{URL: s.URL()})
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
	lim := harness.LeasedLimit(limiter.GCRA, "shared", burst)
	if url := os.Getenv(holderURLVariable); url != "" {
		dieHoldingLease(t, url, lim)
	}
	t.Parallel()
	s := harness.StartSingleStore(t)
	holderURL := s.AddUser(t, limiterRules) // the user tells its connections from the test's
	harness.WaitFor(t, "a holder dies with tokens", func() bool {
		s[0].Do(t, "FLUSHALL")
		var allowed, lost int64
		for range holders {
			allowed += runHolder(t, s, holderURL)
			loss := s.Charged(t, lim)[0] - allowed - lost
			if loss < 0 || loss > burst/8 {
				t.Fatalf("a holder took %d tokens more than it spent, want 0 to %d", loss, burst/8)
			}
			lost += loss
		}
		survivor, plain := harness.OpenLimiter(t, limiter.Config{URL: s.URL()}), lim
		defer survivor.Close()
		plain.Lease, plain.Cost = false, burst-allowed-lost
		survivor.MustAllow(t, plain)
		survivor.MustRefuse(t, lim)
		t.Logf("%d holders spent %d tokens and lost %d", holders, allowed, lost)
		return lost > 0
	})
}

// runHolder runs a holder until it is killed, and returns the number of calls that it allowed.
func runHolder(t *testing.T, s harness.Store, url string) (allowed int64) {
	t.Helper()
	holder := testenv.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	// A killed process cannot remove its temporary folder.
	holder.Env = append(os.Environ(), holderURLVariable+"="+url, "TMPDIR="+t.TempDir())
	out, ending := holder.CombinedOutput()
	if _, err := fmt.Sscanf(string(out), "allowed %d\n", &allowed); err != nil || ending == nil {
		t.Fatalf("the holder ends with %v:\n%s", ending, out)
	}
	harness.WaitFor(t, "the holder's last commands have run", func() bool {
		return !strings.Contains(s[0].Do(t, "CLIENT", "LIST"), "user="+harness.AppUser)
	})
	return allowed
}

// dieHoldingLease kills its own process with SIGKILL. A signal from the parent would often come too
// late, since an idle holder returns its tokens within milliseconds.
func dieHoldingLease(t *testing.T, url string, lim limiter.Limit) {
	l := harness.OpenLimiter(t, limiter.Config{URL: url})
	var allowed int64
	for allowed < lim.Count/10 { // long enough for its leases to grow
		calls, err := harness.SpendUntilLeased(t, l, lim)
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
