package replication_test

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestScriptsUnderSentinel(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	master := harness.StartSingleStore(t, harness.PasswordArguments()...)[0]
	copied := master.Do(t, "SCRIPT", "LOAD", "return 1")
	replica := harness.StartReplicaOf(t, master.Port)
	harness.StartLoneSentinel(t, master.Port, harness.DownAfter)
	streamed := master.Do(t, "SCRIPT", "LOAD", "return 2")
	master.Await(t, "1", "WAIT", 1, 1000)
	master.Kill()
	replica.Await(t, "role:master", "INFO", "replication")
	if got := replica.Do(t, "EVALSHA", copied, 0) + replica.Do(t, "EVALSHA", streamed, 0); got != "12" {
		t.Error(got)
	}
}

// Redis follows a stream with scripts, and loads both kinds of file.
func TestRedisIgnoresScripts(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	dir, long := t.TempDir(), "#!lua\nreturn 1 --"+strings.Repeat("x", 1_000_000)
	master := harness.StartSingleStore(t, "--dir", dir, "--appendonly", "yes")[0]
	startRedis := func(options ...string) *redis.Client {
		client := redis.NewClient(&redis.Options{Addr: realredis.Start(t, options...).Address, ReadTimeout: harness.Patience})
		t.Cleanup(func() { client.Close() })
		return client
	}
	await := func(peer *redis.Client, want string) {
		t.Helper()
		harness.WaitFor(t, "Redis has the key", func() bool { return peer.Get(t.Context(), "n").Val() == want })
		if keys := peer.DBSize(t.Context()).Val(); keys != 1 {
			t.Errorf("%d keys", keys)
		}
	}
	master.Do(t, "SCRIPT", "LOAD", long)
	replica := startRedis("--replicaof", "127.0.0.1", fmt.Sprint(master.Port), "--propagation-error-behavior", "panic")
	await(replica, master.Do(t, "INCR", "n"))
	master.Do(t, "SCRIPT", "FLUSH")
	master.Do(t, "SCRIPT", "LOAD", long)
	await(replica, master.Do(t, "INCR", "n"))
	master.Do(t, "SAVE")
	master.Stop(syscall.SIGTERM)
	for _, appendOnly := range []string{"no", "yes"} {
		await(startRedis("--dir", dir, "--appendonly", appendOnly, "--save", ""), "2")
	}
}
