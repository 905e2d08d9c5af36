package replication_test

import (
	"context"
	"net"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// eitherMaster asks two servers in turn until one is no replica.
type eitherMaster [2]*redis.Client

func (pair eitherMaster) Do(ctx context.Context, words ...any) *redis.Cmd {
	for i := 0; ; i++ {
		if cmd := pair[i%2].Do(ctx, words...); !redis.HasErrorPrefix(cmd.Err(), "READONLY") {
			return cmd
		}
	}
}

// TestPoliciesSurviveFailover: replicas answer CL.USAGE, whether they got the keys by a full resync or
// from the stream, and with limits-only. Then FAILOVER promotes one under load, and Sentinel another.
func TestPoliciesSurviveFailover(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	first := newCellserver(t, withSlowPolicies(t)...)
	follow := func(more ...string) member {
		m := newCellserver(t, withSlowPolicies(t, append(more, "--replicaof", "127.0.0.1 "+first.port)...)...)
		m.follows(t, first.port)
		return m
	}
	second := follow("--limits-only", "yes")
	all := openAccounts(t, first.client)
	third := follow("--limits-only", "yes", "--shards", "2", "--replica-priority", "1")
	wantKeptBy := func(master member, replicas ...member) {
		t.Helper()
		for _, m := range replicas {
			harness.WaitFor(t, "the replica has caught up", func() bool {
				return m.replicationField("master_repl_offset") == master.replicationField("master_repl_offset")
			})
			all.wantKept(t, m.client)
		}
	}
	wantKeptBy(first, second, third)
	if _, err := all[0].check(second.client, "api", 1); !redis.HasErrorPrefix(err, "READONLY") {
		t.Errorf("a replica answers CL.CHECK with %v", err)
	}

	all.callDuring(t, eitherMaster{first.client, second.client}, func() {
		if err := first.client.Do(t.Context(), "FAILOVER", "TO", "127.0.0.1", second.port).Err(); err != nil {
			t.Fatal(err)
		}
		first.follows(t, second.port)
	})
	if err := third.client.Do(t.Context(), "REPLICAOF", "127.0.0.1", second.port).Err(); err != nil {
		t.Fatal(err)
	}
	third.follows(t, second.port)
	all.wantKept(t, second.client)
	wantKeptBy(second, first, third)

	sentinels := startSentinels(t, second.port)
	sentinel := redis.NewSentinelClient(&redis.Options{Addr: sentinels[0]})
	defer sentinel.Close()
	harness.WaitFor(t, "the Sentinel begins a failover", func() bool { return sentinel.Failover(t.Context(), harness.Monitored).Err() == nil })
	harness.Eventually(t, "the Sentinel names another master", harness.FailoverPatience, func() bool {
		address, err := sentinel.GetMasterAddrByName(t.Context(), harness.Monitored).Result()
		return err == nil && net.JoinHostPort(address[0], address[1]) != second.client.Options().Addr
	})
	client := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: harness.Monitored, SentinelAddrs: sentinels[:1], ReadTimeout: harness.Patience})
	defer client.Close()
	all.wantExact(t, client)
}
