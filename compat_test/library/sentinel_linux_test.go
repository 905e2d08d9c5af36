package compat_test

import (
	"fmt"
	"net/url"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/realredis"
	"github.com/cellserver/cellserver/internal/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// TestLimiterLeavesASilentSentinel freezes a master together with the Sentinel in use, as when their
// host hangs. The other Sentinel names another master, as it would after a failover.
func TestLimiterLeavesASilentSentinel(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	var masters [2]*storeNode
	var sentinels [2]*realredis.Server
	for i := range masters {
		masters[i] = startSingleStore(t)[0]
		sentinels[i] = realredis.StartSentinel(t, fmt.Sprintf("sentinel monitor %s 127.0.0.1 %d 1", monitored, masters[i].port))
	}
	query := url.Values{"addr": {sentinels[1].Address}, "master_set": {monitored}}
	l := openLimiter(t, limiter.Config{
		URL: "redis://" + sentinels[0].Address + "?" + query.Encode(), Timeout: time.Second, ConnectTimeout: time.Second,
	})
	l.awaitStore(t)
	inUse := 0
	if masters[0].do(t, "DBSIZE") == "0" {
		inUse = 1
	}
	if err := syscall.Kill(sentinels[inUse].PID, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	masters[inUse].suspend(t)
	l.awaitStore(t)
}
