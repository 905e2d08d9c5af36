package library_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

const historyStep = 10 * time.Minute

// A random history gives the same decisions in process and on a real server. In process, time
// passes on a fake clock. On the server it passes by moving the buckets' timestamps back. All times
// are multiples of historyStep, so the seconds that the test itself takes change no decision.
func TestLimiterAgreesInProcess(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, "--save", "")
	admin := harness.GoRedis(t, server, nil)
	for seed := range testenv.Size[uint64](2, 8) {
		config := limiter.Config{Prefix: fmt.Sprint(seed, ":"), Timeout: harness.Patience, DisableDenyCache: true}
		var want []string
		synctest.Test(t, func(t *testing.T) { want = limiterHistory(t, config, seed, func(d time.Duration) { time.Sleep(d) }) })

		config.URL = "redis://" + server.Address
		got := limiterHistory(t, config, seed, func(d time.Duration) {
			for _, key := range admin.Keys(t.Context(), config.Prefix+"*:bucket*").Val() {
				tat, err := admin.Get(t.Context(), key).Int64()
				if at := time.Unix(0, tat).Add(-d); err == nil && time.Until(at) > 0 {
					err = admin.Do(t.Context(), "SET", key, at.UnixNano(), "PXAT", at.UnixMilli()).Err()
				} else if err == nil {
					err = admin.Del(t.Context(), key).Err()
				}
				if err != nil && err != redis.Nil {
					t.Fatal(err)
				}
			}
		})
		for i := range want {
			if got[i] != want[i] {
				t.Fatalf("seed %d, call %d:\n    server: %s\nin process: %s", seed, i, got[i], want[i])
			}
		}
	}
}

// limiterHistory makes random calls, refunds and resets, and describes each decision.
func limiterHistory(t *testing.T, config limiter.Config, seed uint64, sleep func(time.Duration)) (decisions []string) {
	l, err := limiter.New(config)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	// The fake clock's year 2000 and today are in the same window.
	const century = 100 * 365 * 24 * time.Hour
	rules := []limiter.Limit{
		{Name: "bucket1", Burst: 6, Count: 1, Period: historyStep},
		{Name: "bucket2", Count: 12, Period: 36 * historyStep},
		{Name: "window1", Count: 25, Period: century, Algorithm: limiter.Window},
		{Name: "window2", Count: 60, Period: century, Algorithm: limiter.Window},
	}
	steps := func(d time.Duration) time.Duration { return min((d+historyStep-1)/historyStep, 10_000) }
	random := rand.New(rand.NewPCG(seed, 0))
	var last limiter.Decision
	for range 600 {
		var limits []limiter.Limit
		for _, i := range random.Perm(len(rules))[:1+random.IntN(3)] {
			lim := rules[i]
			lim.Key, lim.Cost = []string{"", "{a}", "b\n"}[random.IntN(3)], random.Int64N(8)
			lim.Headroom = 0.3 * float64(random.IntN(2))
			limits = append(limits, lim)
		}
		switch action, n := random.IntN(20), random.Int64N(10); {
		case action < 2:
			sleep(time.Duration(n%4) * historyStep)
		case action < 4:
			err = l.Reset(t.Context(), limits[0])
		case action < 8 && last.Allowed:
			err = l.Settle(t.Context(), last, last.Limits[0].Name, n)
		default:
			last = l.Allow(t.Context(), limits...)
			text := fmt.Sprintf("allowed %t, retry in %d:", last.Allowed, steps(last.RetryAfter))
			for _, s := range last.Limits {
				text += fmt.Sprintf(" %s{%t %d %d %d}", s.Name, s.Exceeded, s.Remaining, steps(s.RetryAfter), steps(s.ResetAfter))
			}
			decisions, err = append(decisions, text), last.Err
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return decisions
}
