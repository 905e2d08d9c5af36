package library_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// identitiesBelow returns a source of identities whose slots are below a bound.
func identitiesBelow(bound int) func() string {
	var ids []string
	for i := 0; len(ids) < 2*bound; i++ {
		if id := fmt.Sprint("low", i); slot.Of([]byte(id)) < bound {
			ids = append(ids, id)
		}
	}
	return func() string { return ids[rand.N(len(ids))] }
}

// TestLimiterSlotImport has the masters import busy slots from one another.
func TestLimiterSlotImport(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const slots = 20
	s := harness.StartClusterStore(t)
	traffic := startTraffic(t, harness.OpenLimiter(t, limiter.Config{URL: s.URL()}), identitiesBelow(slots))
	for round := range testenv.Size(3, 30) {
		traffic.flows(t)
		target, last := s[(round+1)%len(s)], slots-1
		if target == s[0] { // the slots join those that it has kept
			last = harness.FirstSlotOf(1) - 1
		}
		target.Await(t, "", "CLUSTER", "MIGRATION", "IMPORT", 0, slots-1)
		for _, n := range s {
			n.Await(t, fmt.Sprintf("[[0 %d [127.0.0.1 %d ", last, target.Port), "CLUSTER", "SLOTS")
		}
	}
	traffic.flows(t)
	traffic.wantAllChargedOnce(t, s)
}

// TestLimiterReshardByRedisCLI has redis-cli move busy slots key by key.
func TestLimiterReshardByRedisCLI(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	slots := testenv.Size(10, 200)
	s := harness.StartClusterStore(t)
	reshard := realredis.CLI(t, "--cluster", "reshard", s[0].Address, "--cluster-from", s[0].ID(t),
		"--cluster-to", s[1].ID(t), "--cluster-slots", fmt.Sprint(slots), "--cluster-yes")
	traffic := startTraffic(t, harness.OpenLimiter(t, limiter.Config{URL: s.URL()}), identitiesBelow(slots))
	traffic.flows(t)
	if out, err := reshard.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	traffic.flows(t)
	traffic.wantChargedOnce(t, s)
}

// TestLimiterHalfMovedSlot leaves a slot between two masters, so that calls get ASK and TRYAGAIN.
func TestLimiterHalfMovedSlot(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := harness.StartClusterStore(t)
	source, target, id := s[0], s[1], harness.IdentityOn(0)
	at := slot.Of([]byte(id))
	migrate := func(lim limiter.Limit) {
		source.Do(t, "MIGRATE", "127.0.0.1", target.Port, harness.StoredKeyOf(lim), 0, harness.Patience.Milliseconds())
	}
	l := harness.OpenLimiter(t, limiter.Config{URL: s.AddUser(t, limiterClusterRules)})
	moved, left := harness.LongLimit(limiter.GCRA, "moved", id, 100), harness.LongLimit(limiter.Window, "left", id, 100)
	fresh := harness.LongLimit(limiter.Window, "fresh", id, 100)
	l.MustAllow(t, moved, left)
	target.Do(t, "CLUSTER", "SETSLOT", at, "IMPORTING", source.ID(t))
	source.Do(t, "CLUSTER", "SETSLOT", at, "MIGRATING", target.ID(t))
	migrate(moved)

	l.MustAllow(t, left)
	l.MustAllow(t, fresh)
	if err := l.Settle(t.Context(), l.MustAllow(t, moved), moved.Name, 5); err != nil {
		t.Error(err)
	}
	if stats := source.Do(t, "INFO", "errorstats"); !strings.Contains(stats, "errorstat_ASK") {
		t.Errorf("no call got ASK:\n%s", stats)
	}

	// Neither master can decide on both keys until the second has moved.
	decided := make(chan limiter.Decision, 1)
	go func() { decided <- l.Allow(t.Context(), moved, left) }()
	source.Await(t, "errorstat_TRYAGAIN", "INFO", "errorstats")
	migrate(left)
	if d := <-decided; !d.Allowed {
		t.Fatalf("the call that got TRYAGAIN has %s", harness.VerdictOf(d))
	}

	for _, n := range []*harness.StoreNode{target, source} {
		n.Do(t, "CLUSTER", "SETSLOT", at, "NODE", target.ID(t))
	}
	l.MustAllow(t, moved, left, fresh)
	s.WantCharged(t, moved, 8)
	s.WantCharged(t, left, 4)
	s.WantCharged(t, fresh, 2)
	s.WantNothingRefused(t)
	if l.Logged() != "" {
		t.Error("redirections count as failures of a master")
	}
}
