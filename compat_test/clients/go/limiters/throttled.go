package main

import (
	"time"

	redigo "github.com/gomodule/redigo/redis"
	"github.com/throttled/throttled/v2"
	goredisstore "github.com/throttled/throttled/v2/store/goredisstore.v9"
	"github.com/throttled/throttled/v2/store/redigostore"
)

func goRedisStore() throttled.GCRAStoreCtx { return must(goredisstore.NewCtx(client, "throttled:")) }

func redigoStore() throttled.GCRAStoreCtx {
	pool := &redigo.Pool{Dial: func() (redigo.Conn, error) { return redigo.DialURL(url) }}
	return must(redigostore.NewCtx(pool, "throttled:", 1))
}

// throttledOn is throttled with one of its stores. Its values look like redis-cell's, but it writes
// a key's first value without an expiry, and rounds expiries down to seconds.
func throttledOn(newStore func() throttled.GCRAStoreCtx) library {
	newLimiter := func(rate throttled.Rate, burst int) *throttled.GCRARateLimiterCtx {
		l := must(throttled.NewGCRARateLimiterCtx(newStore(), throttled.RateQuota{MaxRate: rate, MaxBurst: burst - 1}))
		l.SetMaxCASAttemptsLimit(100) // more than there are concurrent callers
		return l
	}
	return library{
		limit: func(count int, period time.Duration) hit {
			l := newLimiter(throttled.PerDuration(count, period), count)
			return func(key string) (bool, error) {
				limited, _, err := l.RateLimitCtx(ctx, key, 1)
				return !limited, err
			}
		},
		api: func() { throttledAPI(newLimiter(throttled.PerDuration(1, long), 10)) },
	}
}

func throttledAPI(l *throttled.GCRARateLimiterCtx) {
	type standing struct {
		limited   bool
		remaining int
	}
	var last throttled.RateLimitResult
	take := func(key string, quantity int) standing {
		limited, result, err := l.RateLimitCtx(ctx, key, quantity)
		last = must(result, err)
		return standing{limited, result.Remaining}
	}

	want(take("peek", 0), standing{false, 10})
	want(take("peek", 0), standing{false, 10})

	want(take("api", 4), standing{false, 6})
	want(last, throttled.RateLimitResult{Limit: 10, Remaining: 6, ResetAfter: 4 * long, RetryAfter: -1})
	want(take("api", 0), standing{false, 6})
	want(take("api", 7), standing{true, 6})
	wantLeft(last.RetryAfter, long)
	want(take("api", -1), standing{false, 7})
	want(take("api", 7), standing{false, 0})
	wantLeft(last.ResetAfter, 10*long)
	want(take("api", 1), standing{true, 0})
}
