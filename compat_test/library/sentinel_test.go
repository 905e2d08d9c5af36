package compat_test

import (
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/internal/realredis"
	"github.com/cellserver/cellserver/internal/testenv"
	"github.com/cellserver/cellserver/limiter"
)

const sentinelPassword = "sentinels-0wn-secret"

// startLoneSentinel starts a Sentinel with a password, which decides on failovers by itself, and
// waits until it knows a replica that it could promote.
func startLoneSentinel(t *testing.T, masterPort int, downAfter time.Duration) (string, *redis.SentinelClient) {
	t.Helper()
	address := realredis.StartSentinel(t,
		"requirepass "+sentinelPassword,
		fmt.Sprintf("sentinel monitor %s 127.0.0.1 %d 1", monitored, masterPort),
		fmt.Sprintf("sentinel auth-pass %s %s", monitored, storePassword),
		fmt.Sprintf("sentinel down-after-milliseconds %s %d", monitored, downAfter.Milliseconds()),
		fmt.Sprintf("sentinel failover-timeout %s 10000", monitored),
	).Address
	client := redis.NewSentinelClient(&redis.Options{Addr: address, Password: sentinelPassword, ReadTimeout: patience})
	t.Cleanup(func() { client.Close() })
	quicken := redis.NewCmd(t.Context(), "SENTINEL", "DEBUG", "info-period", "1000", "tilt-period", "2000")
	if err := client.Process(t.Context(), quicken); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "the Sentinel knows the replica", func() bool {
		replicas := client.Replicas(t.Context(), monitored).Val()
		return len(replicas) == 1 && replicas[0]["flags"] == "slave" && replicas[0]["master-link-status"] == "ok"
	})
	return address, client
}

// sentinelURL names a Sentinel that is down, and then the given one.
func sentinelURL(t *testing.T, address, password string) string {
	query := url.Values{"addr": {address}, "master_set": {monitored}, "sentinel_password": {password}}
	down := testenv.Address(testenv.FreePort(t))
	return storeURL("redis", appUser, appPassword, down) + "?" + query.Encode()
}

func startReplicaOf(t *testing.T, masterPort int) *storeNode {
	t.Helper()
	replica := startSingleStore(t, append(passwordArguments(), "--replicaof", fmt.Sprint("127.0.0.1 ", masterPort))...)[0]
	replica.await(t, "master_link_status:up", "INFO", "replication")
	return replica
}

// TestLimiterSentinel: the Limiter follows the Sentinel to a new master, and charges no call twice.
func TestLimiterSentinel(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	t.Run("the master is killed", testSentinelReplacesKilledMaster)
	t.Run("the old master stays up", testSentinelReplacesLiveMaster)
}

func testSentinelReplacesKilledMaster(t *testing.T) {
	t.Parallel()
	var trap replyTrap
	master := startSingleStore(t, passwordArguments()...)[0]
	proxy := startFaultyProxy(t, master.address, trap.judge)
	replica := startReplicaOf(t, proxy.port)
	limiterStore{master, replica}.addUser(t, limiterRules)
	master.do(t, "CONFIG", "SET", "sync-replicas", "1") // so the failover forgets no allowed call
	sentinel, _ := startLoneSentinel(t, proxy.port, downAfter)
	l := openLimiter(t, limiter.Config{URL: sentinelURL(t, sentinel, sentinelPassword)})
	traffic := startTraffic(t, l, newIdentity)
	traffic.flows(t)

	// The worst case: the replica has a call whose caller still waits when the master dies.
	unanswered := longLimit(limiter.Window, "unanswered", newIdentity(), 10)
	trap.arm(storedKeyOf(unanswered), dropReplies)
	decided := make(chan limiter.Decision, 1)
	go func() { decided <- l.Allow(t.Context(), unanswered) }()
	replica.await(t, "1", "EXISTS", storedKeyOf(unanswered))
	master.kill()

	l.awaitStore(t)
	traffic.flows(t)
	if d := <-decided; d.Source != limiter.SourceFailClosed {
		t.Errorf("the unanswered call has %s", verdictOf(d))
	}
	limiterStore{replica}.wantCharged(t, unanswered, 1)
	traffic.wantChargedOnce(t, limiterStore{replica})
}

// The old master goes on answering for some seconds, so no error tells the Limiter to move.
func testSentinelReplacesLiveMaster(t *testing.T) {
	t.Parallel()
	master := startSingleStore(t, passwordArguments()...)[0]
	replica := startReplicaOf(t, master.port)
	limiterStore{master, replica}.addUser(t, limiterRules)
	sentinel, client := startLoneSentinel(t, master.port, patience)
	l := openLimiter(t, limiter.Config{URL: sentinelURL(t, sentinel, sentinelPassword), DisableDenyCache: true})
	spent := longLimit(limiter.GCRA, "spent", newIdentity(), 1)
	l.mustAllow(t, spent)
	replica.await(t, "1", "EXISTS", storedKeyOf(spent))
	wantNoAccess(t, limiter.Config{URL: sentinelURL(t, sentinel, wrongPassword)}, "WRONGPASS")

	waitFor(t, "the Sentinel starts a failover", func() bool { return client.Failover(t.Context(), monitored).Err() == nil })
	replica.await(t, "role:master", "INFO", "replication")
	waitFor(t, "calls go to the new master", func() bool {
		lim := longLimit(limiter.GCRA, "api", newIdentity(), 10)
		return l.Allow(t.Context(), lim).Allowed && limiterStore{replica}.charged(t, lim)[0] == 1
	})
	l.mustRefuse(t, spent)
	limiterStore{master, replica}.wantNothingRefused(t)
}
