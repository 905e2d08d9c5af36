package promlimit_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/promlimit"
)

func TestPermits(t *testing.T) {
	o := promlimit.New(promlimit.Config{MaxNames: 1})
	l, _ := limiter.New(limiter.Config{Observer: o})
	defer l.Close()
	var permits []*limiter.Permit
	for _, name := range []string{"a", "a", "a", "b"} {
		permit, _ := l.Acquire(t.Context(), limiter.Limit{Name: name, Count: 2, Algorithm: limiter.Concurrency})
		permits = append(permits, permit)
	}
	expect(t, o, "permits_held", map[string]float64{"a": 2, "_other": 1})
	expect(t, o, "decisions_total", map[string]float64{"a allowed local": 2, "a limited local": 1, "_other allowed local": 1})
	for _, permit := range append(permits, permits...) {
		permit.Release()
	}
	expect(t, o, "permits_held", map[string]float64{"a": 0, "_other": 0})
	o.ObservePermitLost("a")
	expect(t, o, "permits_lost_total", map[string]float64{"a": 1})
}

func TestDroppedCharges(t *testing.T) {
	o := promlimit.New(promlimit.Config{})
	l, _ := limiter.New(limiter.Config{
		URL: "redis://" + testenv.Address(testenv.FreePort(t)), Observer: o, Logger: slog.New(slog.DiscardHandler),
	})
	l.Debit(t.Context(), limiter.Limit{Name: "a", Count: 5, Period: time.Hour})
	l.Close()
	expect(t, o, "charges_dropped_total", map[string]float64{"a": 1})
}

func TestWaitThatGivesUpIsNoStoreError(t *testing.T) {
	o := promlimit.New(promlimit.Config{})
	l, _ := limiter.New(limiter.Config{Observer: o})
	defer l.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	for range 2 {
		l.Wait(ctx, limiter.Limit{Name: "a", Count: 1, Period: 24 * time.Hour})
	}
	expect(t, o, "decisions_total", map[string]float64{"a allowed local": 1, "a limited local": 1})
	expect(t, o, "store_errors_total", map[string]float64{"": 0})
}
