package library_test

import (
	"fmt"
	"net/url"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// TestLimiterLeavesASilentSentinel freezes a master together with the Sentinel in use, as when their
// host hangs. The other Sentinel names another master, as it would after a failover.
func TestLimiterLeavesASilentSentinel(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	var masters [2]*harness.StoreNode
	var sentinels [2]*realredis.Server
	for i := range masters {
		masters[i] = harness.StartSingleStore(t)[0]
		sentinels[i] = realredis.StartSentinel(t, fmt.Sprintf("sentinel monitor %s 127.0.0.1 %d 1", harness.Monitored, masters[i].Port))
	}
	query := url.Values{"addr": {sentinels[1].Address}, "master_set": {harness.Monitored}}
	l := harness.OpenLimiter(t, limiter.Config{
		URL: "redis://" + sentinels[0].Address + "?" + query.Encode(), Timeout: time.Second, ConnectTimeout: time.Second,
	})
	l.AwaitStore(t)
	inUse := 0
	if masters[0].Do(t, "DBSIZE") == "0" {
		inUse = 1
	}
	if err := syscall.Kill(sentinels[inUse].PID, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	masters[inUse].Suspend(t)
	l.AwaitStore(t)
}
