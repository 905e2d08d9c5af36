package main

import (
	"time"

	"github.com/go-redis/redis_rate/v10"
)

func redisRateLimit(count int, period time.Duration) hit {
	limiter := redis_rate.NewLimiter(client)
	return func(key string) (bool, error) {
		result, err := limiter.Allow(ctx, key, redis_rate.Limit{Rate: count, Burst: count, Period: period})
		return err == nil && result.Allowed == 1, err
	}
}

func redisRateAPI() {
	limiter, limit := redis_rate.NewLimiter(client), redis_rate.Limit{Rate: 1, Burst: 10, Period: long}
	type tokens struct{ allowed, remaining int }
	of := func(result *redis_rate.Result, err error) tokens {
		return tokens{must(result, err).Allowed, result.Remaining}
	}

	want(of(limiter.AllowN(ctx, "api", limit, 0)), tokens{0, 10})
	first := must(limiter.AllowN(ctx, "api", limit, 4))
	want(*first, redis_rate.Result{Limit: limit, Allowed: 4, Remaining: 6, RetryAfter: -1, ResetAfter: 4 * long})

	refused := must(limiter.AllowN(ctx, "api", limit, 7))
	want(refused.Allowed, 0)
	wantLeft(refused.RetryAfter, long)
	wantLeft(refused.ResetAfter, 4*long)

	want(of(limiter.AllowAtMost(ctx, "api", limit, 2)), tokens{2, 4})
	want(of(limiter.AllowAtMost(ctx, "api", limit, 9)), tokens{4, 0})
	want(of(limiter.AllowAtMost(ctx, "api", limit, 1)), tokens{0, 0})

	want(limiter.Reset(ctx, "api"), nil)
	want(of(limiter.AllowN(ctx, "api", limit, 11)), tokens{0, 0})
	want(of(limiter.AllowN(ctx, "api", limit, 10)), tokens{10, 0})
}
