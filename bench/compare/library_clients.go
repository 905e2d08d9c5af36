package main

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/go-redis/redis_rate/v10"
	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/internal/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// generousTimeout keeps a busy machine from degrading decisions that should come from the store.
const generousTimeout = time.Second

// limitName is the Name of every limit.
const limitName = "b"

// A libraryClient applies one limit through one of the libraries.
type libraryClient struct {
	// allow decides on a call. A degraded decision is an error.
	allow func(ctx context.Context, key string) (allowed bool, source limiter.Source, err error)
	close func() error
}

func (j job) newClient(lim limiter.Limit) (libraryClient, error) {
	if j.Library == redisRate {
		return j.newRedisRateClient(lim), nil
	}
	l, err := j.newLimiter(limiter.Config{Timeout: generousTimeout})
	if err != nil {
		return libraryClient{}, err
	}
	allow := func(ctx context.Context, key string) (bool, limiter.Source, error) {
		d := l.Allow(ctx, forKey(lim, key))
		if d.Err == nil && (d.Source < limiter.SourceStore || d.Source > limiter.SourceLease) {
			d.Err = fmt.Errorf("a decision has the source %v", d.Source)
		}
		return d.Allowed, d.Source, d.Err
	}
	return libraryClient{allow, l.Close}, nil
}

// newRedisRateClient leaves go-redis its defaults, except that each caller can have a connection.
func (j job) newRedisRateClient(lim limiter.Limit) libraryClient {
	pool := redis.NewClient(&redis.Options{Addr: testenv.Address(j.Port), PoolSize: manyCallers})
	l := redis_rate.NewLimiter(pool)
	same := redis_rate.Limit{Rate: int(lim.Count), Period: lim.Period, Burst: int(lim.Burst)}
	allow := func(ctx context.Context, key string) (bool, limiter.Source, error) {
		result, err := l.Allow(ctx, key, same)
		if err != nil {
			return false, limiter.SourceNone, err
		}
		return result.Allowed > 0, limiter.SourceStore, nil
	}
	return libraryClient{allow, pool.Close}
}

// newLimiter returns a Limiter on the job's store.
func (j job) newLimiter(config limiter.Config) (*limiter.Limiter, error) {
	config.URL = "redis://" + testenv.Address(j.Port)
	config.Logger = slog.New(slog.DiscardHandler)
	return limiter.New(config)
}

func forKey(lim limiter.Limit, key string) limiter.Limit {
	lim.Name, lim.Key = limitName, key
	return lim
}
