package protocol_test

import (
	"context"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestRedisLoadsSeveralLimits: a real Redis loads what the commands on limits leave in the log and in a snapshot, as strings
// with an expiry.
func TestRedisLoadsSeveralLimits(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	ctx, folder := context.Background(), t.TempDir()
	p := harness.Start(t, "--appendonly", "yes", "--dir", folder, "--shards", "2", "--save", "3600 1")
	cell := harness.GoRedis(t, p, nil)
	for _, line := range []string{
		"CL.MTHROTTLE {u}:1 9 1 3600 1 {u}:2 9 1 3600 2", "CL.MTHROTTLE a 9 1 3600 1 b WINDOW 9 8640000 2 c 9 1 3600 3",
		"CL.MTHROTTLE a 9 1 3600 1 refused 0 1 3600 2", "CL.TAKE taken 9 1 3600 99", "CL.DEBIT debited 9 1 3600 99", "CL.PTHROTTLE p 9 1 3600000",
	} {
		var words []any
		for word := range strings.FieldsSeq(line) {
			words = append(words, word)
		}
		if err := cell.Do(ctx, words...).Err(); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
	}
	keys := cell.Keys(ctx, "*").Val()
	if len(keys) != 8 {
		t.Errorf("%q are there", keys)
	}
	type state struct{ value, expiry any }
	stateOf := func(client *redis.Client, key string) state {
		return state{client.Get(ctx, key).Val(), client.Do(ctx, "PEXPIRETIME", key).Val()}
	}
	want := map[string]state{}
	for _, key := range keys {
		want[key] = stateOf(cell, key)
	}
	p.Stop(syscall.SIGTERM)
	for _, appendonly := range []string{"yes", "no"} {
		real := redis.NewClient(&redis.Options{Addr: realredis.Start(t, "--save", "", "--dir", folder, "--appendonly", appendonly).Address})
		defer real.Close()
		if n := real.DBSize(ctx).Val(); n != int64(len(keys)) {
			t.Errorf("appendonly %s: Redis has %d keys", appendonly, n)
		}
		for _, key := range keys {
			if got := stateOf(real, key); got != want[key] {
				t.Errorf("appendonly %s: %s is %v in Redis, not %v", appendonly, key, got, want[key])
			}
		}
	}
}
