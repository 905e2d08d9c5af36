package library_test

import (
	"bytes"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// wantUnsupported checks that a call gives ErrUnsupported, and is refused unless it fails open.
func wantUnsupported(t *testing.T, l *harness.WatchedLimiter, limits ...limiter.Limit) {
	t.Helper()
	for mode, source := range map[limiter.FailureMode]limiter.Source{
		limiter.FailClosed: limiter.SourceFailClosed,
		limiter.FailOpen:   limiter.SourceFailOpen,
		limiter.FailLocal:  limiter.SourceFailClosed,
	} {
		for i := range limits {
			limits[i].OnFailure = mode
		}
		d := l.Allow(t.Context(), limits...)
		if !errors.Is(d.Err, limiter.ErrUnsupported) || d.Source != source || d.Allowed != (mode == limiter.FailOpen) {
			t.Fatalf("want ErrUnsupported and source %v, got %s", source, harness.VerdictOf(d))
		}
	}
}

// TestLimiterOnPlainRedis: a Redis without the module can decide nothing.
func TestLimiterOnPlainRedis(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	l := harness.OpenLimiter(t, limiter.Config{URL: "redis://" + realredis.Start(t).Address})
	bucket, window := harness.LongLimit(limiter.GCRA, "bucket", "k", 10), harness.LongLimit(limiter.Window, "window", "k", 10)
	wantUnsupported(t, l, bucket)
	wantUnsupported(t, l, window)
	wantUnsupported(t, l, bucket, window)
}

// startRedisCell returns the URL of a Redis with the module that REDIS_CELL_SO names. Without one,
// a cellserver stands in that has only CL.THROTTLE and takes WINDOW for a malformed number.
func startRedisCell(t *testing.T) string {
	t.Helper()
	if module := os.Getenv("REDIS_CELL_SO"); module != "" {
		return "redis://" + realredis.Start(t, "--loadmodule", module).Address
	}
	var arguments []string
	for _, name := range []string{
		"PROBE", "TAKE", "DEBIT", "MTHROTTLE", "MPROBE", "PTHROTTLE", "PPROBE", "PTAKE", "PDEBIT", "INSPECT", "TOP",
		"MCHECK", "RESERVE", "SETTLE",
	} {
		arguments = append(arguments, "--rename-command", "CL."+name, "")
	}
	return "redis://" + harness.StartFaultyProxy(t, harness.Start(t, arguments...).Address, func(input []byte) harness.ReplyFate {
		copy(input, bytes.ReplaceAll(input, []byte("\nWINDOW\r"), []byte("\nWIND0W\r")))
		return harness.DeliverReplies
	}).Address
}

// TestLimiterOnRedisCell: single GCRA limits work there, and all else says that it does not.
func TestLimiterOnRedisCell(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	url := startRedisCell(t)
	// redis-cell computes in floating point, so its limits get an everyday period.
	daily := func(name string, count int64) limiter.Limit {
		lim := harness.LongLimit(limiter.GCRA, name, harness.NewIdentity(), count)
		lim.Period = time.Duration(count) * 24 * time.Hour
		return lim
	}
	limiters := openTwenty(t, url)
	if allowed, _ := offerCalls(t, limiters, 400, daily("exact", 100)); allowed != 100 {
		t.Errorf("%d calls are allowed, want 100", allowed)
	}

	l, lim := limiters[1], daily("api", 10)
	lim.Cost = 6
	d := l.MustAllow(t, lim)
	refusal := l.MustRefuse(t, lim)
	if d.Limits[0].Remaining != 4 || refusal.RetryAfter.Round(24*time.Hour) != 48*time.Hour {
		t.Errorf("%d tokens remain and the wait is %v, want 4 and two days", d.Limits[0].Remaining, refusal.RetryAfter)
	}
	if err := l.Settle(t.Context(), d, lim.Name, 8); !errors.Is(err, limiter.ErrUnsupported) {
		t.Errorf("Settle: %v", err)
	}
	if err := l.Reset(t.Context(), lim); err != nil {
		t.Error(err)
	}
	l.MustAllow(t, lim)
	l.MustAllow(t, limiter.Limit{Name: "fast", Count: 1, Period: 1500 * time.Millisecond})

	// A program that keeps asking for too much must not cut off its limits that work.
	for end := time.Now().Add(300 * time.Millisecond); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		wantUnsupported(t, l, harness.LongLimit(limiter.Window, "window", harness.NewIdentity(), 10))
		wantUnsupported(t, l, daily("first", 10), daily("second", 10))
	}
	l.MustAllow(t, daily("after", 10))

	// Lease has no effect, so the store decides each call.
	leased := daily("leased", 300)
	leased.Lease = true
	for i := range leased.Count + 1 {
		d := l.Allow(t.Context(), leased)
		if d.Allowed != (i < leased.Count) || d.Source != limiter.SourceStore || !errors.Is(d.Err, limiter.ErrUnsupported) {
			t.Fatalf("call %d with Lease has %s", i, harness.VerdictOf(d))
		}
	}
}

func TestLimiterReservesOnRedisCell(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	l := harness.OpenLimiter(t, limiter.Config{URL: startRedisCell(t)})
	lim := harness.LongLimit(limiter.GCRA, "bucket", "", 2)
	r := l.Reserve(t.Context(), "alice", lim)
	wantPolicyOutcome(t, r.Decision, "allowed by store bucket=1")
	if err := r.Settle(); err != nil {
		t.Error(err)
	}
	wantPolicyOutcome(t, l.Decide(t.Context(), "alice", lim), "allowed by store bucket=0")
	wantPolicyOutcome(t, l.Reserve(t.Context(), "alice", lim).Decision, "over by store bucket=0")
}
