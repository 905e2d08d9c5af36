package library_test

import (
	"net/url"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// sentinelURL names a Sentinel that is down, and then the given one.
func sentinelURL(t *testing.T, address, password string) string {
	query := url.Values{"addr": {address}, "master_set": {harness.Monitored}, "sentinel_password": {password}}
	down := testenv.Address(testenv.FreePort(t))
	return harness.StoreURL("redis", harness.AppUser, harness.AppPassword, down) + "?" + query.Encode()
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
	var trap harness.ReplyTrap
	master := harness.StartSingleStore(t, harness.PasswordArguments()...)[0]
	proxy := harness.StartFaultyProxy(t, master.Address, trap.Judge)
	replica := harness.StartReplicaOf(t, proxy.Port)
	harness.Store{master, replica}.AddUser(t, limiterRules)
	master.Do(t, "CONFIG", "SET", "sync-replicas", "1") // so the failover forgets no allowed call
	sentinel, _ := harness.StartLoneSentinel(t, proxy.Port, harness.DownAfter)
	l := harness.OpenLimiter(t, limiter.Config{URL: sentinelURL(t, sentinel, harness.SentinelPassword)})
	traffic := startTraffic(t, l, harness.NewIdentity)
	traffic.flows(t)

	// The worst case: the replica has a call whose caller still waits when the master dies.
	unanswered := harness.LongLimit(limiter.Window, "unanswered", harness.NewIdentity(), 10)
	trap.Arm(harness.StoredKeyOf(unanswered), harness.DropReplies)
	decided := make(chan limiter.Decision, 1)
	go func() { decided <- l.Allow(t.Context(), unanswered) }()
	replica.Await(t, "1", "EXISTS", harness.StoredKeyOf(unanswered))
	master.Kill()

	l.AwaitStore(t)
	traffic.flows(t)
	if d := <-decided; d.Source != limiter.SourceFailClosed {
		t.Errorf("the unanswered call has %s", harness.VerdictOf(d))
	}
	harness.Store{replica}.WantCharged(t, unanswered, 1)
	traffic.wantChargedOnce(t, harness.Store{replica})
}

// The old master goes on answering for some seconds, so no error tells the Limiter to move.
func testSentinelReplacesLiveMaster(t *testing.T) {
	t.Parallel()
	master := harness.StartSingleStore(t, harness.PasswordArguments()...)[0]
	replica := harness.StartReplicaOf(t, master.Port)
	harness.Store{master, replica}.AddUser(t, limiterRules)
	sentinel, client := harness.StartLoneSentinel(t, master.Port, harness.Patience)
	l := harness.OpenLimiter(t, limiter.Config{URL: sentinelURL(t, sentinel, harness.SentinelPassword), DisableDenyCache: true})
	spent := harness.LongLimit(limiter.GCRA, "spent", harness.NewIdentity(), 1)
	l.MustAllow(t, spent)
	replica.Await(t, "1", "EXISTS", harness.StoredKeyOf(spent))
	harness.WantNoAccess(t, limiter.Config{URL: sentinelURL(t, sentinel, harness.WrongPassword)}, "WRONGPASS")

	harness.WaitFor(t, "the Sentinel starts a failover", func() bool { return client.Failover(t.Context(), harness.Monitored).Err() == nil })
	replica.Await(t, "role:master", "INFO", "replication")
	harness.WaitFor(t, "calls go to the new master", func() bool {
		lim := harness.LongLimit(limiter.GCRA, "api", harness.NewIdentity(), 10)
		return l.Allow(t.Context(), lim).Allowed && harness.Store{replica}.Charged(t, lim)[0] == 1
	})
	l.MustRefuse(t, spent)
	harness.Store{master, replica}.WantNothingRefused(t)
}
