package replication_test

import (
	"sync"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestPoliciesSurviveKill: after kill -9 under load, every counter has every answered call, by the AOF
// as it was written and as it was rewritten. Only the call that was under way may be counted besides.
func TestPoliciesSurviveKill(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	arguments := withSlowPolicies(t, "--appendonly", "yes", "--save", "", "--dir", t.TempDir())
	p := harness.Start(t, arguments...)
	all := openAccounts(t, harness.GoRedis(t, p, nil))
	for round := range testenv.Size(2, 20) {
		client := harness.GoRedis(t, p, func(o *redis.Options) { o.MaxRetries, o.PoolSize = -1, len(all) })
		if round%2 == 1 {
			if err := client.BgRewriteAOF(t.Context()).Err(); err != nil {
				t.Fatal(err)
			}
			harness.WaitFor(t, "the AOF is rewritten", func() bool { return harness.InfoNumber(t, client, "aof_rewrite_in_progress") == 0 })
		}
		before := all[0].metered.Load()
		var calling sync.WaitGroup
		for _, a := range all {
			a.unanswered++
			calling.Go(func() {
				for err := error(nil); err == nil; {
					_, err = a.check(client, "meter", 1)
				}
			})
		}
		harness.WaitFor(t, "calls are answered", func() bool { return all[0].metered.Load() > before+20 })
		p.Kill()
		calling.Wait()
		p = startLoaded(t, arguments...)
		all.wantKept(t, harness.GoRedis(t, p, nil))
	}
	all.wantExact(t, harness.GoRedis(t, p, nil))
}

// TestPoliciesSurviveRestart: by the RDB file, with another number of shards and with limits-only.
func TestPoliciesSurviveRestart(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	arguments := withSlowPolicies(t, "--dir", t.TempDir())
	p := harness.Start(t, arguments...)
	all := openAccounts(t, harness.GoRedis(t, p, nil))
	p.Stop(syscall.SIGTERM)
	all.wantExact(t, harness.GoRedis(t, startLoaded(t, append(arguments, "--shards", "2", "--limits-only", "yes")...), nil))
}

// startLoaded is start, and waits until the server has loaded its files.
func startLoaded(t testing.TB, arguments ...string) *harness.Process {
	t.Helper()
	p := harness.Start(t, arguments...)
	client := harness.GoRedis(t, p, nil)
	harness.WaitFor(t, "the files are loaded", func() bool { return harness.InfoNumber(t, client, "loading") == 0 })
	return p
}
