package compat_test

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

// longPeriod is so long that no token comes back during a test. Its window ends in 2069.
const longPeriod = 50 * 365 * 24 * time.Hour

var algorithmNames = map[limiter.Algorithm]string{limiter.GCRA: "GCRA", limiter.Window: "Window"}

var identityCount atomic.Int64

// newIdentity returns a Key that no test has used, so that tests can share a store.
func newIdentity() string { return fmt.Sprint("id", identityCount.Add(1)) }

// longLimit returns a limit of count tokens that never refills. It fails closed, so only the store
// can allow a call.
func longLimit(algorithm limiter.Algorithm, name, key string, count int64) limiter.Limit {
	return limiter.Limit{
		Name: name, Key: key, Algorithm: algorithm, Count: count, Period: longPeriod,
		OnFailure: limiter.FailClosed,
	}
}

// A watchedLimiter is a Limiter with all that it has logged and told its Observer.
type watchedLimiter struct {
	*limiter.Limiter

	mu      sync.Mutex
	log     strings.Builder
	health  []healthReport
	dropped map[string]int64

	chargesDropped atomic.Int64 // tokens, without those of refunds
}

type healthReport struct {
	addr string
	err  error
}

// openLimiter returns a Limiter that is closed with the test. Timeouts default to patience.
func openLimiter(t testing.TB, config limiter.Config) *watchedLimiter {
	t.Helper()
	l := &watchedLimiter{dropped: map[string]int64{}}
	if config.Timeout == 0 {
		config.Timeout = patience
	}
	if config.ConnectTimeout == 0 {
		config.ConnectTimeout = patience
	}
	config.Logger = slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelDebug}))
	config.Observer = l
	var err error
	if l.Limiter, err = limiter.New(config); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		l.Close()
		if t.Failed() && l.logged() != "" {
			t.Logf("log of the Limiter:\n%s", l.logged())
		}
	})
	return l
}

func (l *watchedLimiter) Write(record []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.log.Write(record)
}

func (l *watchedLimiter) ObserveDecision(context.Context, limiter.Decision, time.Duration) {}

func (l *watchedLimiter) ObserveHealth(addr string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.health = append(l.health, healthReport{addr, err})
}

func (l *watchedLimiter) ObserveChargeDropped(name string, tokens int64) {
	l.chargesDropped.Add(max(tokens, 0))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dropped[name] += tokens
}

func (l *watchedLimiter) droppedByName() map[string]int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.dropped)
}

func (l *watchedLimiter) logged() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.log.String()
}

func (l *watchedLimiter) healthReports() []healthReport {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.health)
}

// mustAllow makes a call that the store must allow.
func (l *watchedLimiter) mustAllow(t testing.TB, limits ...limiter.Limit) limiter.Decision {
	t.Helper()
	d := l.Allow(t.Context(), limits...)
	if !d.Allowed || d.Source != limiter.SourceStore || d.Err != nil {
		t.Fatalf("want a call that the store allows, got %s", verdictOf(d))
	}
	return d
}

// mustRefuse makes a call that must be over a limit.
func (l *watchedLimiter) mustRefuse(t testing.TB, limits ...limiter.Limit) limiter.Decision {
	t.Helper()
	d := l.Allow(t.Context(), limits...)
	if !d.OverLimit() || d.Err != nil {
		t.Fatalf("want a call that is over its limit, got %s", verdictOf(d))
	}
	return d
}

// awaitStore waits until the store decides so many calls in a row that every master has had some.
func (l *watchedLimiter) awaitStore(t testing.TB) {
	t.Helper()
	eventually(t, "the store decides", failoverPatience, func() bool {
		for range 50 {
			if !l.Allow(t.Context(), longLimit(limiter.GCRA, "await", newIdentity(), 1)).Allowed {
				return false
			}
		}
		return true
	})
}

// verdictOf describes a decision without its keys, which may be huge.
func verdictOf(d limiter.Decision) string {
	return fmt.Sprintf("allowed %t, over limit %t, source %v, error %v",
		d.Allowed, d.OverLimit(), d.Source, d.Err)
}
