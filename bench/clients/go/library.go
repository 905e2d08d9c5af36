package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/go-redis/redis_rate/v10"
	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

// requestsPerMinute is a limit that the one caller of an application does not reach.
const requestsPerMinute = 10_000_000

// limiter has a long timeout, so that a pause of the machine does not end the run.
func (j job) limiter() (*limiter.Limiter, error) {
	return limiter.New(limiter.Config{URL: j.URL, Timeout: time.Second})
}

// peer leaves go-redis its defaults, except that each caller can have a connection.
func (j job) peer() (*redis_rate.Limiter, error) {
	options, err := redis.ParseURL(j.URL)
	if err != nil {
		return nil, err
	}
	if j.Cluster {
		return redis_rate.NewLimiter(redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{options.Addr}, PoolSize: j.Callers})), nil
	}
	options.PoolSize = j.Callers
	return redis_rate.NewLimiter(redis.NewClient(options)), nil
}

func (j job) viaLibrary() (decider, error) {
	name := keyNames(j.Keys)
	if j.Call == "peer" {
		peer, err := j.peer()
		return func(ctx context.Context, _, key int) error {
			result, err := peer.Allow(ctx, name(key), redis_rate.PerMinute(1000))
			if err == nil && result.Allowed == 0 {
				return errors.New("a call was refused")
			}
			return err
		}, err
	}
	l, err := j.limiter()
	byRule := func(mode limiter.FailureMode) decider {
		return func(ctx context.Context, _, key int) error {
			return requireAllowed(l.Allow(ctx, limiter.Limit{Name: "api", Key: name(key), Count: 1000, Period: time.Minute, OnFailure: mode}))
		}
	}
	return map[string]decider{
		"rule":   byRule(limiter.FailLocal),
		"closed": byRule(limiter.FailClosed),
		"policy": func(ctx context.Context, _, key int) error {
			return requireAllowed(l.Check(ctx, name(key), limiter.Policy{Name: "api"}))
		},
		"reserve": func(ctx context.Context, _, key int) error {
			r := l.Reserve(ctx, name(key), limiter.Policy{Name: "api", Cost: 2})
			return errors.Join(requireAllowed(r.Decision), r.Set(1), r.Settle())
		},
	}[j.Call], err
}

func requireAllowed(d limiter.Decision) error {
	if !d.Allowed || d.Source != limiter.SourceStore {
		return fmt.Errorf("the store did not allow a call: %+v", d)
	}
	return d.Err
}

// serve runs an application with one route.
func (j job) serve() error {
	limit, err := j.middleware()
	if err != nil {
		return err
	}
	return http.ListenAndServe(j.Listen, limit(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "hello") })))
}

func (j job) middleware() (func(http.Handler) http.Handler, error) {
	config := httplimit.Config{Limits: []limiter.Limit{{Name: "api", Count: requestsPerMinute, Period: time.Minute}}}
	switch j.Call {
	case "none":
		return func(next http.Handler) http.Handler { return next }, nil
	case "peer":
		peer, err := j.peer()
		return func(next http.Handler) http.Handler { return limitedByPeer(peer, next) }, err
	case "policy":
		config = httplimit.Config{Policies: []limiter.Policy{{Name: "wide"}}}
	}
	l, err := j.limiter()
	if err != nil {
		return nil, err
	}
	return httplimit.New(l, config)
}

// limitedByPeer is the least that an application would write, since redis_rate has no middleware.
func limitedByPeer(peer *redis_rate.Limiter, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		address, _, _ := net.SplitHostPort(r.RemoteAddr)
		result, err := peer.Allow(r.Context(), address, redis_rate.PerMinute(requestsPerMinute))
		if err != nil || result.Allowed == 0 {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		w.Header().Set("RateLimit-Remaining", strconv.Itoa(result.Remaining))
		next.ServeHTTP(w, r)
	})
}
