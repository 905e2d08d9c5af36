package compat_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/limiter"
)

// TestLimiterAcrossSlots covers the calls whose keys a cluster keeps apart.
func TestLimiterAcrossSlots(t *testing.T) {
	t.Parallel()
	s := startClusterStore(t)
	// With the deny cache, most refusals would never reach the store.
	l := openLimiter(t, limiter.Config{URL: s.url(), DisableDenyCache: true})
	for algorithm, name := range algorithmNames {
		t.Run(name+" refund", func(t *testing.T) { testRefusalRefunds(t, s, l, algorithm) })
		t.Run(name+" Settle and Reset", func(t *testing.T) { testSettleAndReset(t, s, algorithm) })
		t.Run(name+" Verbatim", func(t *testing.T) { testVerbatimKey(t, s, l, algorithm) })
	}
	t.Run("Split uses every master", func(t *testing.T) {
		lim := longLimit(limiter.GCRA, "spread", "busy", 64)
		lim.Split = 16
		for range lim.Count {
			l.mustAllow(t, lim)
		}
		l.mustRefuse(t, lim)
		for _, n := range s {
			if n.do(t, "KEYS", "*:spread:*") == "[]" {
				t.Errorf("%s has no part", n.address)
			}
		}
	})
	t.Run("hostile identities", func(t *testing.T) { testHostileIdentities(t, s) })
}

func testRefusalRefunds(t *testing.T, s limiterStore, l *watchedLimiter, algorithm limiter.Algorithm) {
	for position := range 4 {
		others := []limiter.Limit{
			longLimit(limiter.GCRA, "user", identityOn(0), 100), // same master, other slot
			longLimit(limiter.Window, "tenant", identityOn(1), 100),
			longLimit(limiter.GCRA, "route", identityOn(2), 100),
		}
		for i := range others {
			others[i].Cost = int64(2 + i)
		}
		tight := longLimit(algorithm, "tight", identityOn(0), 2)
		call := slices.Insert(slices.Clone(others), position, tight)
		l.mustAllow(t, call...)
		l.mustAllow(t, call...)
		for range 3 {
			if d := l.mustRefuse(t, call...); d.Decisive != position || d.RetryAfter <= 0 {
				t.Errorf("limit %d refuses for %v, want limit %d", d.Decisive, d.RetryAfter, position)
			}
		}
		for _, lim := range others {
			s.wantCharged(t, lim, 2*lim.Cost)
		}
	}
}

func testSettleAndReset(t *testing.T, s limiterStore, algorithm limiter.Algorithm) {
	l := openLimiter(t, limiter.Config{URL: s.url()})
	var limits []limiter.Limit
	for master := range clusterMasters {
		lim := longLimit(algorithm, fmt.Sprint("on", master), identityOn(master), 100)
		lim.Cost = 10
		limits = append(limits, lim)
	}
	d := l.mustAllow(t, limits...)
	for i, cost := range []int64{4, 25, 100} {
		if err := l.Settle(t.Context(), d, limits[i].Name, cost); err != nil {
			t.Fatal(err)
		}
		s.wantCharged(t, limits[i], cost)
	}
	l.mustRefuse(t, limits...)
	if err := l.Reset(t.Context(), limits...); err != nil {
		t.Fatal(err)
	}
	l.mustAllow(t, limits...)
	for _, lim := range limits {
		s.wantCharged(t, lim, 10)
	}
}

func testVerbatimKey(t *testing.T, s limiterStore, l *watchedLimiter, algorithm limiter.Algorithm) {
	for master, n := range s {
		for _, key := range []string{identityOn(master), "old:{" + identityOn(master) + "}:\n%"} {
			lim := longLimit(algorithm, "shared", key, 10)
			lim.Verbatim, lim.Cost = true, 3
			l.mustAllow(t, lim)
			arguments := probeOf(lim)[2:5]
			if reply := throttle(t, n.client, key, arguments[0], arguments[1], arguments[2], 5); reply[2] != 2 {
				t.Errorf("CL.THROTTLE on %q answers %v, want 2 tokens left", key, reply)
			}
			if d := l.mustRefuse(t, lim); d.Limits[0].Remaining != 2 {
				t.Errorf("the Limiter finds %d tokens on %q, want 2", d.Limits[0].Remaining, key)
			}
		}
	}
}

func testHostileIdentities(t *testing.T, s limiterStore) {
	const prefix = "hostile:"
	l := openLimiter(t, limiter.Config{URL: s.url(), Prefix: prefix, DisableDenyCache: true})
	megabyte := strings.Repeat("x", 1<<20)
	identities := []string{
		"victim", "{victim}", "victim}", "{victim", "a{victim}b", "victim}:first:1/438000h", "}{victim}",
		"%76ictim", "%7Bvictim%7D", "victim%p00", "victim\n", "victim\x00", "victim ", "Victim",
		"victim\r\nFLUSHALL\r\n", "", "%e", "{}", "}", "\xff", "\xfe",
		megabyte, megabyte + "y", "y" + megabyte, "{victim}" + megabyte,
	}
	// Each identity has one token. It gets that one only if no other shares its bucket, and a call
	// with two limits is atomic only if they share a slot.
	for _, decide := range []func(testing.TB, ...limiter.Limit) limiter.Decision{l.mustAllow, l.mustRefuse} {
		for _, id := range identities {
			decide(t, longLimit(limiter.GCRA, "first", id, 1), longLimit(limiter.Window, "{second}", id, 1))
		}
	}
	keysByTag := map[string]int{}
	for _, n := range s {
		for _, key := range n.client.Keys(t.Context(), prefix+"*").Val() {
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
