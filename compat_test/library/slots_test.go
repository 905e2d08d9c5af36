package library_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/limiter"
)

// TestLimiterAcrossSlots covers the calls whose keys a cluster keeps apart.
func TestLimiterAcrossSlots(t *testing.T) {
	t.Parallel()
	s := harness.StartClusterStore(t)
	// With the deny cache, most refusals would never reach the store.
	l := harness.OpenLimiter(t, limiter.Config{URL: s.URL(), DisableDenyCache: true})
	for algorithm, name := range harness.AlgorithmNames {
		t.Run(name+" refund", func(t *testing.T) { testRefusalRefunds(t, s, l, algorithm) })
		t.Run(name+" Settle and Reset", func(t *testing.T) { testSettleAndReset(t, s, algorithm) })
		t.Run(name+" Verbatim", func(t *testing.T) { testVerbatimKey(t, s, l, algorithm) })
	}
	t.Run("Split uses every master", func(t *testing.T) {
		lim := harness.LongLimit(limiter.GCRA, "spread", "busy", 64)
		lim.Split = 16
		for range lim.Count {
			l.MustAllow(t, lim)
		}
		l.MustRefuse(t, lim)
		for _, n := range s {
			if n.Do(t, "KEYS", "*:spread:*") == "[]" {
				t.Errorf("%s has no part", n.Address)
			}
		}
	})
	t.Run("hostile identities", func(t *testing.T) { testHostileIdentities(t, s) })
}

func testRefusalRefunds(t *testing.T, s harness.Store, l *harness.WatchedLimiter, algorithm limiter.Algorithm) {
	for position := range 4 {
		others := []limiter.Limit{
			harness.LongLimit(limiter.GCRA, "user", harness.IdentityOn(0), 100), // same master, other slot
			harness.LongLimit(limiter.Window, "tenant", harness.IdentityOn(1), 100),
			harness.LongLimit(limiter.GCRA, "route", harness.IdentityOn(2), 100),
		}
		for i := range others {
			others[i].Cost = int64(2 + i)
		}
		tight := harness.LongLimit(algorithm, "tight", harness.IdentityOn(0), 2)
		call := slices.Insert(slices.Clone(others), position, tight)
		l.MustAllow(t, call...)
		l.MustAllow(t, call...)
		for range 3 {
			if d := l.MustRefuse(t, call...); d.Decisive != position || d.RetryAfter <= 0 {
				t.Errorf("limit %d refuses for %v, want limit %d", d.Decisive, d.RetryAfter, position)
			}
		}
		for _, lim := range others {
			s.WantCharged(t, lim, 2*lim.Cost)
		}
	}
}

func testSettleAndReset(t *testing.T, s harness.Store, algorithm limiter.Algorithm) {
	l := harness.OpenLimiter(t, limiter.Config{URL: s.URL()})
	var limits []limiter.Limit
	for master := range harness.ClusterMasters {
		lim := harness.LongLimit(algorithm, fmt.Sprint("on", master), harness.IdentityOn(master), 100)
		lim.Cost = 10
		limits = append(limits, lim)
	}
	d := l.MustAllow(t, limits...)
	for i, cost := range []int64{4, 25, 100} {
		if err := l.Settle(t.Context(), d, limits[i].Name, cost); err != nil {
			t.Fatal(err)
		}
		s.WantCharged(t, limits[i], cost)
	}
	l.MustRefuse(t, limits...)
	if err := l.Reset(t.Context(), limits...); err != nil {
		t.Fatal(err)
	}
	l.MustAllow(t, limits...)
	for _, lim := range limits {
		s.WantCharged(t, lim, 10)
	}
}

func testVerbatimKey(t *testing.T, s harness.Store, l *harness.WatchedLimiter, algorithm limiter.Algorithm) {
	for master, n := range s {
		for _, key := range []string{harness.IdentityOn(master), "old:{" + harness.IdentityOn(master) + "}:\n%"} {
			lim := harness.LongLimit(algorithm, "shared", key, 10)
			lim.Verbatim, lim.Cost = true, 3
			l.MustAllow(t, lim)
			arguments := harness.ProbeOf(lim)[2:5]
			if reply := harness.Throttle(t, n.Client, key, arguments[0], arguments[1], arguments[2], 5); reply[2] != 2 {
				t.Errorf("CL.THROTTLE on %q answers %v, want 2 tokens left", key, reply)
			}
			if d := l.MustRefuse(t, lim); d.Limits[0].Remaining != 2 {
				t.Errorf("the Limiter finds %d tokens on %q, want 2", d.Limits[0].Remaining, key)
			}
		}
	}
}

func testHostileIdentities(t *testing.T, s harness.Store) {
	const prefix = "hostile:"
	l := harness.OpenLimiter(t, limiter.Config{URL: s.URL(), Prefix: prefix, DisableDenyCache: true})
	megabyte := strings.Repeat("x", 1<<20)
	identities := []string{
		"victim", "{victim}", "victim}", "{victim", "a{victim}b", "victim}:first:1/438000h", "}{victim}",
		"%76ictim", "%7Bvictim%7D", "victim%p00", "victim\n", "victim\x00", "victim ", "Victim",
		"victim\r\nFLUSHALL\r\n", "", "%e", "{}", "}", "\xff", "\xfe",
		megabyte, megabyte + "y", "y" + megabyte, "{victim}" + megabyte,
	}
	// Each identity has one token. It gets that one only if no other shares its bucket, and a call
	// with two limits is atomic only if they share a slot.
	for _, decide := range []func(testing.TB, ...limiter.Limit) limiter.Decision{l.MustAllow, l.MustRefuse} {
		for _, id := range identities {
			decide(t, harness.LongLimit(limiter.GCRA, "first", id, 1), harness.LongLimit(limiter.Window, "{second}", id, 1))
		}
	}
	keysByTag := map[string]int{}
	for _, n := range s {
		for _, key := range n.Client.Keys(t.Context(), prefix+"*").Val() {
			keysByTag[string(slot.Tag([]byte(key)))]++
			if len(key) > 200 || strings.ContainsAny(key, "\r\n\x00") {
				t.Errorf("a stored key is %.300q", key)
			}
		}
	}
	if len(keysByTag) != len(identities) || keysByTag["victim"] != 2 {
		t.Errorf("want a hash tag for each of %d identities, got %v", len(identities), keysByTag)
	}
}
