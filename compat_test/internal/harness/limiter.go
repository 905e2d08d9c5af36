package harness

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/limiter"
)

// LongPeriod is so long that no token comes back during a test. Its window ends in 2069.
const LongPeriod = 50 * 365 * 24 * time.Hour

// AlgorithmNames names the algorithms whose usage Store.Charged can read.
var AlgorithmNames = map[limiter.Algorithm]string{limiter.GCRA: "GCRA", limiter.Window: "Window"}

// IdentityCount numbers the identities of this process, so that no two tests share one.
var IdentityCount atomic.Int64

// NewIdentity returns a Key that no test has used, so that tests can share a store.
func NewIdentity() string { return fmt.Sprint("id", IdentityCount.Add(1)) }

// LongLimit returns a limit of count tokens that never refills. It fails closed, so only the store
// can allow a call.
func LongLimit(algorithm limiter.Algorithm, name, key string, count int64) limiter.Limit {
	return limiter.Limit{
		Name: name, Key: key, Algorithm: algorithm, Count: count, Period: LongPeriod,
		OnFailure: limiter.FailClosed,
	}
}

// A WatchedLimiter is a Limiter with all that it has logged and told its Observer.
type WatchedLimiter struct {
	*limiter.Limiter

	mu      sync.Mutex
	log     strings.Builder
	health  []HealthReport
	dropped map[string]int64

	ChargesDropped atomic.Int64 // tokens, without those of refunds
}

// A HealthReport is one call of ObserveHealth.
type HealthReport struct {
	Addr string
	Err  error
}

// OpenLimiter returns a Limiter that is closed with the test. Timeouts default to Patience.
func OpenLimiter(t testing.TB, config limiter.Config) *WatchedLimiter {
	t.Helper()
	if config.Timeout == 0 {
		config.Timeout = Patience
	}
	if config.ConnectTimeout == 0 {
		config.ConnectTimeout = Patience
	}
	return OpenLimiterAsIs(t, config)
}

// OpenLimiterAsIs is OpenLimiter with the library's own default timeouts.
func OpenLimiterAsIs(t testing.TB, config limiter.Config) *WatchedLimiter {
	t.Helper()
	l := &WatchedLimiter{dropped: map[string]int64{}}
	config.Logger = slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelDebug}))
	config.Observer = l
	var err error
	if l.Limiter, err = limiter.New(config); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		l.Close()
		if t.Failed() && l.Logged() != "" {
			t.Logf("log of the Limiter:\n%s", l.Logged())
		}
	})
	return l
}

// Write collects the Limiter's log.
func (l *WatchedLimiter) Write(record []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.log.Write(record)
}

// ObserveDecision does nothing, since the tests see each decision themselves.
func (l *WatchedLimiter) ObserveDecision(context.Context, limiter.Decision, time.Duration) {}

// ObserveHealth records a change for HealthReports. It leaves out single failed calls, whose report
// depends on how soon a breaker opens.
func (l *WatchedLimiter) ObserveHealth(addr string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if addr != "some calls" {
		l.health = append(l.health, HealthReport{addr, err})
	}
}

// ObserveChargeDropped records a cost for DroppedByName.
func (l *WatchedLimiter) ObserveChargeDropped(name string, tokens int64) {
	l.ChargesDropped.Add(max(tokens, 0))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dropped[name] += tokens
}

// DroppedByName returns the dropped costs of each limit.
func (l *WatchedLimiter) DroppedByName() map[string]int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.dropped)
}

// Logged returns the Limiter's log so far.
func (l *WatchedLimiter) Logged() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.log.String()
}

// HealthReports returns the changes of health so far, oldest first.
func (l *WatchedLimiter) HealthReports() []HealthReport {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.health)
}

// MustAllow makes a call that the store must allow.
func (l *WatchedLimiter) MustAllow(t testing.TB, limits ...limiter.Limit) limiter.Decision {
	t.Helper()
	d := l.Allow(t.Context(), limits...)
	if !d.Allowed || d.Source != limiter.SourceStore || d.Err != nil {
		t.Fatalf("want a call that the store allows, got %s", VerdictOf(d))
	}
	return d
}

// MustRefuse makes a call that must be over a limit.
func (l *WatchedLimiter) MustRefuse(t testing.TB, limits ...limiter.Limit) limiter.Decision {
	t.Helper()
	d := l.Allow(t.Context(), limits...)
	if !d.OverLimit() || d.Err != nil {
		t.Fatalf("want a call that is over its limit, got %s", VerdictOf(d))
	}
	return d
}

// AwaitStore waits until the store decides so many calls in a row that every master has had some.
func (l *WatchedLimiter) AwaitStore(t testing.TB) {
	t.Helper()
	Eventually(t, "the store decides", FailoverPatience, func() bool {
		for range 50 {
			if !l.Allow(t.Context(), LongLimit(limiter.GCRA, "await", NewIdentity(), 1)).Allowed {
				return false
			}
		}
		return true
	})
}

// VerdictOf describes a decision without its keys, which may be huge.
func VerdictOf(d limiter.Decision) string {
	return fmt.Sprintf("allowed %t, over limit %t, source %v, error %v",
		d.Allowed, d.OverLimit(), d.Source, d.Err)
}

// LeasedLimit returns a LongLimit that takes leases.
func LeasedLimit(algorithm limiter.Algorithm, key string, count int64) limiter.Limit {
	lim := LongLimit(algorithm, "hot", key, count)
	lim.Lease = true
	return lim
}

// SpendUntilLeased calls until a lease decides, and returns the number of calls. It fails if the
// tokens run out first, which needs a machine so slow that the key never counts as busy.
func SpendUntilLeased(t testing.TB, l *WatchedLimiter, lim limiter.Limit) (allowed int64, err error) {
	for {
		d := l.Allow(t.Context(), lim)
		if !d.Allowed {
			return allowed, fmt.Errorf("no lease in %d calls: %s", allowed, VerdictOf(d))
		}
		if allowed++; d.Source == limiter.SourceLease {
			return allowed, nil
		}
	}
}
