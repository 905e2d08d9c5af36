package clients_test

import (
	"math/rand/v2"
	"testing"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const nanosPerSecond = 1_000_000_000

// A libraryLimit decides as a library documents it, with times in nanoseconds. It has the state of one key.
type libraryLimit interface {
	allows(now, quantity int64) (allowed bool, remaining int64)
}

// redisRate is redis_rate's script: burst counts all calls that can pass at once.
type redisRate struct{ burst, rate, period, tat int64 }

func (l *redisRate) allows(now, quantity int64) (bool, int64) {
	interval := l.period / l.rate
	after := max(l.tat, now) + interval*quantity
	left := now - (after - interval*l.burst)
	if left < 0 {
		return false, 0
	}
	l.tat = after
	return true, left / interval
}

// throttledQuota is throttled's GCRARateLimiter: maxBurst counts the calls beyond the first.
type throttledQuota struct{ interval, maxBurst, tat int64 }

func (l *throttledQuota) allows(now, quantity int64) (bool, int64) {
	after, tolerance := max(l.tat, now)+quantity*l.interval, l.interval*(l.maxBurst+1)
	if now < after-tolerance {
		return false, 0
	}
	l.tat = after
	return true, (tolerance - (after - now)) / l.interval
}

// expressRateLimit counts the requests of a window, refused ones too, which begins with the first of them.
type expressRateLimit struct{ limit, window, end, hits int64 }

func (l *expressRateLimit) allows(now, quantity int64) (bool, int64) {
	if now >= l.end {
		l.end, l.hits = now+l.window, 0
	}
	l.hits += quantity
	return l.hits <= l.limit, max(0, l.limit-l.hits)
}

// TestLibrariesDecideTheSame: the arguments that docs/how-to/from-a-library.md gives for a library's limit make cellserver decide as the library does.
func TestLibrariesDecideTheSame(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const start = 1_800_000_000 * nanosPerSecond // where a window of a minute begins, too
	for name, row := range map[string]struct {
		library libraryLimit
		limit   gcra.Limit
		most    int64 // quantity of a call
	}{
		"redis_rate":         {&redisRate{burst: 7, rate: 30, period: 60 * nanosPerSecond}, gcra.Limit{MaxBurst: 6, Count: 30, Period: 60}, 3},
		"redis_rate, minute": {&redisRate{burst: 30, rate: 30, period: 60 * nanosPerSecond}, gcra.Limit{MaxBurst: 29, Count: 30, Period: 60}, 9},
		"throttled":          {&throttledQuota{interval: 2 * nanosPerSecond, maxBurst: 5}, gcra.Limit{MaxBurst: 5, Count: 30, Period: 60}, 3},
		"throttled, 1.5 s":   {&throttledQuota{interval: 1_500_000_000, maxBurst: 5}, gcra.Limit{MaxBurst: 5, Count: 4, Period: 6000, Unit: gcra.Milliseconds}, 3},
		"express-rate-limit": {&expressRateLimit{limit: 9, window: 60 * nanosPerSecond}, gcra.Limit{Window: true, Count: 9, Period: 60_000, Unit: gcra.Milliseconds}, 1},
	} {
		random := rand.New(rand.NewPCG(1, 2))
		var stored int64
		refused := 0
		for now := int64(start); now < start+60*nanosPerSecond; now += random.Int64N(3 * nanosPerSecond) {
			quantity := 1 + random.Int64N(row.most)
			allowed, remaining := row.library.allows(now, quantity)
			var d gcra.Decision
			if err := gcra.Decide(stored, now, &row.limit, quantity, &d); err != nil {
				t.Fatal(err)
			}
			if d.Limited == allowed || allowed && d.Remaining != remaining {
				t.Fatalf("%s, after %d ns: %v and %d left, cellserver says %+v", name, now-start, allowed, remaining, d)
			}
			if d.Limited {
				refused++
			} else {
				stored = d.TAT
			}
		}
		if refused == 0 {
			t.Errorf("%s has refused nothing, which shows little", name)
		}
	}
}
