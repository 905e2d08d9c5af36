package compat_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/realredis"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testenv"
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
	s := startClusterStore(t)
	traffic := startTraffic(t, openLimiter(t, limiter.Config{URL: s.url()}), identitiesBelow(slots))
	for round := range testenv.Size(3, 30) {
		traffic.flows(t)
		target, last := s[(round+1)%len(s)], slots-1
		if target == s[0] { // the slots join those that it has kept
			last = firstSlotOf(1) - 1
		}
		target.await(t, "", "CLUSTER", "MIGRATION", "IMPORT", 0, slots-1)
		for _, n := range s {
			n.await(t, fmt.Sprintf("[[0 %d [127.0.0.1 %d ", last, target.port), "CLUSTER", "SLOTS")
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
	s := startClusterStore(t)
	reshard := realredis.CLI(t, "--cluster", "reshard", s[0].address, "--cluster-from", s[0].id(t),
		"--cluster-to", s[1].id(t), "--cluster-slots", fmt.Sprint(slots), "--cluster-yes")
	traffic := startTraffic(t, openLimiter(t, limiter.Config{URL: s.url()}), identitiesBelow(slots))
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
	s := startClusterStore(t)
	source, target, id := s[0], s[1], identityOn(0)
	at := slot.Of([]byte(id))
	migrate := func(lim limiter.Limit) {
		source.do(t, "MIGRATE", "127.0.0.1", target.port, storedKeyOf(lim), 0, patience.Milliseconds())
	}
	l := openLimiter(t, limiter.Config{URL: s.addUser(t, limiterClusterRules)})
	moved, left := longLimit(limiter.GCRA, "moved", id, 100), longLimit(limiter.Window, "left", id, 100)
	fresh := longLimit(limiter.Window, "fresh", id, 100)
	l.mustAllow(t, moved, left)
	target.do(t, "CLUSTER", "SETSLOT", at, "IMPORTING", source.id(t))
	source.do(t, "CLUSTER", "SETSLOT", at, "MIGRATING", target.id(t))
	migrate(moved)

	l.mustAllow(t, left)
	l.mustAllow(t, fresh)
	if err := l.Settle(t.Context(), l.mustAllow(t, moved), moved.Name, 5); err != nil {
		t.Error(err)
	}
	if stats := source.do(t, "INFO", "errorstats"); !strings.Contains(stats, "errorstat_ASK") {
		t.Errorf("no call got ASK:\n%s", stats)
	}

	// Neither master can decide on both keys until the second has moved.
	decided := make(chan limiter.Decision, 1)
	go func() { decided <- l.Allow(t.Context(), moved, left) }()
	source.await(t, "errorstat_TRYAGAIN", "INFO", "errorstats")
	migrate(left)
	if d := <-decided; !d.Allowed {
		t.Fatalf("the call that got TRYAGAIN has %s", verdictOf(d))
	}

	for _, n := range []*storeNode{target, source} {
		n.do(t, "CLUSTER", "SETSLOT", at, "NODE", target.id(t))
	}
	l.mustAllow(t, moved, left, fresh)
	s.wantCharged(t, moved, 8)
	s.wantCharged(t, left, 4)
	s.wantCharged(t, fresh, 2)
	s.wantNothingRefused(t)
	if l.logged() != "" {
		t.Error("redirections count as failures of a master")
	}
}
