package usage

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// TestEveryAlgorithm fails for a new algorithm of the library until a rule file can name it, it has
// keys of its own, and cellgate explain can read them.
func TestEveryAlgorithm(t *testing.T) {
	url := startStore(t)
	l, err := limiter.New(limiter.Config{
		URL: url, Timeout: time.Minute, ConnectTimeout: time.Minute, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	store, err := Open(settings.Store{URL: url})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()

	var keys []string
	for n := range 256 {
		var algorithm limiter.Algorithm
		if algorithm.UnmarshalText([]byte(limiter.Algorithm(n).String())) != nil || algorithm == limiter.Concurrency {
			continue
		}
		limit, key := limitOfRule(t, algorithm)
		if limit.Algorithm != algorithm || slices.Contains(keys, key) || strconv.Quote(key) != `"`+key+`"` {
			t.Fatalf("%v is counted as %v under %q, after %q", algorithm, limit.Algorithm, key, keys)
		}
		keys = append(keys, key)
		lim := limit.Limit
		lim.Key, lim.Verbatim, lim.Cost = key, true, 2
		if d := l.Allow(t.Context(), lim); d.Err != nil || !d.Allowed {
			t.Fatalf("%v: %+v", algorithm, d)
		}
		if got, err := store.Limit(key, limit, 1); err != nil || got.Used != 2 {
			t.Errorf("%v: %+v, %v; want 2 used", algorithm, got, err)
		}
	}
	if len(keys) < 4 {
		t.Errorf("only %q were tried", keys)
	}
}

// limitOfRule returns a rule file's limit and a caller's key. The period outlasts the test.
func limitOfRule(t *testing.T, algorithm limiter.Algorithm) (limit *rules.Limit, key string) {
	file, err := rules.Parse("rules.yaml", fmt.Appendf(nil, `
domain: shop
descriptors:
  - key: user
    rate_limit: {unit: day, requests_per_unit: 5}
    metadata: {cellserver: {algorithm: %v, period: 3650d}}`, algorithm))
	if err != nil {
		t.Fatal(err)
	}
	set, err := rules.Compile([]*rules.File{file}, false)
	if err != nil {
		t.Fatal(err)
	}
	entries := []rules.Entry{{Key: "user", Value: "alice"}}
	rule := set.Domain("shop").Match(entries)
	return &rule.Limits[0], string(rules.AppendKey(nil, "shop", entries, rule, &rule.Limits[0]))
}

// startStore returns the URL of a server that has finished loading.
func startStore(t *testing.T) string {
	testenv.AvoidMidnight(t)
	config := config.Default()
	config.LogFile = testenv.LogFile(t)
	config.Bind, config.Port, config.Dir, config.Save = []string{"127.0.0.1"}, testenv.FreePort(t), t.TempDir(), nil
	s, err := server.New(config)
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- s.Serve() }()
	t.Cleanup(func() {
		if err := s.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
		<-served
	})
	c, err := respclient.Dial(t.Context(), testenv.Address(config.Port))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for {
		if reply, err := c.Do("DBSIZE"); err != nil {
			t.Fatal(err)
		} else if reply.Err() == nil {
			return "redis://" + testenv.Address(config.Port)
		}
	}
}
