package harness

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/internal/testutil/realredis"
)

const (
	// Monitored is the name by which Sentinels and their clients know the servers.
	Monitored = "limiter"
	// FailoverPatience is for changes that Sentinels make: they demote an old master only 10 seconds after it is back.
	FailoverPatience = 2 * time.Minute
	// DownAfter is how long a server may be silent before the Sentinels replace it.
	DownAfter = 2 * time.Second
)

// SentinelPassword is the password of a Sentinel itself, which differs from the store's.
const SentinelPassword = "sentinels-0wn-secret"

// StartLoneSentinel starts a Sentinel with a password, which decides on failovers by itself, and
// waits until it knows a replica that it could promote.
func StartLoneSentinel(t *testing.T, masterPort int, downAfter time.Duration) (string, *redis.SentinelClient) {
	t.Helper()
	address := realredis.StartSentinel(t,
		"requirepass "+SentinelPassword,
		fmt.Sprintf("sentinel monitor %s 127.0.0.1 %d 1", Monitored, masterPort),
		fmt.Sprintf("sentinel auth-pass %s %s", Monitored, StorePassword),
		fmt.Sprintf("sentinel down-after-milliseconds %s %d", Monitored, downAfter.Milliseconds()),
		fmt.Sprintf("sentinel failover-timeout %s 10000", Monitored),
	).Address
	client := redis.NewSentinelClient(&redis.Options{Addr: address, Password: SentinelPassword, ReadTimeout: Patience})
	t.Cleanup(func() { client.Close() })
	quicken := redis.NewCmd(t.Context(), "SENTINEL", "DEBUG", "info-period", "1000", "tilt-period", "2000")
	if err := client.Process(t.Context(), quicken); err != nil {
		t.Fatal(err)
	}
	WaitFor(t, "the Sentinel knows the replica", func() bool {
		replicas := client.Replicas(t.Context(), Monitored).Val()
		return len(replicas) == 1 && replicas[0]["flags"] == "slave" && replicas[0]["master-link-status"] == "ok"
	})
	return address, client
}

// StartReplicaOf starts a replica with StorePassword, and waits until its link is up.
func StartReplicaOf(t *testing.T, masterPort int) *StoreNode {
	t.Helper()
	replica := StartSingleStore(t, append(PasswordArguments(), "--replicaof", fmt.Sprint("127.0.0.1 ", masterPort))...)[0]
	replica.Await(t, "master_link_status:up", "INFO", "replication")
	return replica
}
