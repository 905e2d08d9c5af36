package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/go-redis/redis_rate/v10"
	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// Names of the libraries, as the report spells them.
const (
	ourLibrary = "limiter"
	redisRate  = "redis_rate"
)

// hourlyBurst, at one token an hour, keeps a key alive throughout a run and allows all calls that it will get.
const hourlyBurst = 500_000

// library measures package limiter on cellserver beside redis_rate on Redis.
func (b *bench) library(ctx context.Context) error {
	t := cpuTable("The client and its store together")
	for _, l := range []struct{ name, store string }{{ourLibrary, cellserver}, {redisRate, plainRedis}} {
		fmt.Fprintf(b.progress, "starting and filling the store of %s\n", l.name)
		s, err := b.start(ctx, l.store, contender{kind: l.store})
		if err != nil {
			return err
		}
		if err := errors.Join(b.createKeys(ctx, l.name, s.port), s.requireKeys(ctx, b.keys)); err != nil {
			return err
		}
		t.add(l.name, func(ctx context.Context) (figures, error) { return b.costOfCallers(ctx, l.name, s.port, s, nil) }, redisRate)
	}
	return b.compare(ctx, t, b.rounds)
}

// keyNames returns the names of keys by their numbers. They are parts of one string, so that a call
// formats nothing and the garbage collector has nothing to scan.
func keyNames(count int) func(key int) string {
	const width = 12
	text := make([]byte, 0, count*width)
	for key := range count {
		text = fmt.Appendf(text, "k:%010d", key)
	}
	all := string(text)
	return func(key int) string { return all[key*width:][:width] }
}

func (j job) viaLimiter() (decider, error) {
	// The long timeout keeps a busy machine from degrading decisions that should come from the store.
	l, err := limiter.New(limiter.Config{URL: "redis://" + testenv.Address(j.Port), Timeout: time.Second, Logger: slog.New(slog.DiscardHandler)})
	name := keyNames(j.Keys)
	return func(ctx context.Context, _, key int) error {
		d := l.Allow(ctx, limiter.Limit{Name: "b", Key: name(key), Count: 1, Period: time.Hour, Burst: hourlyBurst})
		if d.Err == nil && (!d.Allowed || d.Source != limiter.SourceStore) {
			return fmt.Errorf("the store did not allow a call: %+v", d)
		}
		return d.Err
	}, err
}

// viaRedisRate leaves go-redis its defaults, except that each caller can have a connection.
func (j job) viaRedisRate() (decider, error) {
	l := redis_rate.NewLimiter(redis.NewClient(&redis.Options{Addr: testenv.Address(j.Port), PoolSize: j.Callers}))
	name := keyNames(j.Keys)
	return func(ctx context.Context, _, key int) error {
		result, err := l.Allow(ctx, name(key), redis_rate.Limit{Rate: 1, Period: time.Hour, Burst: hourlyBurst})
		if err == nil && result.Allowed == 0 {
			return errors.New("a call was refused")
		}
		return err
	}, nil
}
