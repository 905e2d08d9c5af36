package engine

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/keyspace"
)

// keptKeys are so many TATs, or strings without an expiry, whose names have a number in place of #.
type keptKeys struct {
	name  string
	count int
	life  time.Duration // 0: they are strings
	value string
}

func (k keptKeys) addTo(e *Engine, hasher keyspace.Hasher) {
	for i := range k.count {
		name := []byte(strings.ReplaceAll(k.name, "#", fmt.Sprintf("%07d", i)))
		if key := (Key{Hash: hasher.Sum(name), Bytes: name}); k.life == 0 {
			e.StoreString(key, []byte(k.value), NoExpiry)
		} else {
			e.Store(key, start+int64(k.life))
		}
	}
}

func keepingEngine(hasher keyspace.Hasher) *Engine {
	e := New(hasher)
	e.KeepLongLimits(true)
	e.Advance(start)
	return e
}

// TestLargestKept: the name is that of the kept keys with the most bytes, however many short keys there are, and shows no caller.
func TestLargestKept(t *testing.T) {
	const day = 24 * time.Hour
	logins := keptKeys{"cl:{eve#}:login:tries:5/15m", 8000, time.Minute, ""}
	for _, row := range []struct {
		keys  []keptKeys
		name  string
		share float64
	}{
		{[]keptKeys{logins}, "", 0},
		{[]keptKeys{logins, {"cl:{bob#}:api:month:w/month", 7000, day, ""}, {"cl:{bob#}:sms:month:w/month", 1000, day, ""}}, `limit "month" of policy "api"`, 0.875},
		{[]keptKeys{{"cl:{bob#}:login:ban", 500, day, ""}}, `bans of policy "login"`, 1},
		{[]keptKeys{{"quota:bob#", 3000, day, ""}}, `keys named "quota:bob*"`, 1},
		{[]keptKeys{{"quota:#", 3000, day, ""}, {"blob:#", 200, 0, strings.Repeat("x", 5000)}}, "keys without an expiry", 0.9},
		{[]keptKeys{{"quota:#", 20_000, day, ""}, {"blob:#", 250, 0, strings.Repeat("x", 300)}}, `keys named "quota:*"`, 0.85},
		{[]keptKeys{{"cl:{abc}x#12345678", 500, day, ""}}, "tickets", 1},
		{[]keptKeys{{"secret", 1, day, ""}}, "keys without a common prefix", 1},
	} {
		hasher := keyspace.NewHasher()
		e := keepingEngine(hasher)
		for _, keys := range row.keys {
			keys.addTo(e, hasher)
		}
		// The tolerance is over seven standard deviations, since the hash's seed is random.
		if name, share := LargestKept([]KeptSample{e.SampleKept()}); name != row.name || math.Abs(share-row.share) > 0.2 {
			t.Errorf("%.200s: got %s with %.2f, want %s with %.2f", fmt.Sprint(row.keys), name, share, row.name, row.share)
		}
	}
}

// TestKeptSampleIsSmallAndHasNoKeyTwice also holds for a node of a cluster, which has only some slots.
func TestKeptSampleIsSmallAndHasNoKeyTwice(t *testing.T) {
	// The first tables have one segment and two, so several places lie in one segment.
	for _, row := range []struct{ keys, fromSlot, toSlot int }{{10, 0, slot.Count}, {1200, 0, slot.Count}, {30_000, 1700, 3200}} {
		keys, hasher := row.keys, keyspace.NewHasher().ForSlots()
		e := keepingEngine(hasher)
		for i := 0; e.Len(0) < keys; i++ {
			name := fmt.Appendf(nil, "%x", xxhash.Sum64String(fmt.Sprint(i)))
			if hash := hasher.Sum(name); row.fromSlot <= keyspace.SlotOfHash(hash) && keyspace.SlotOfHash(hash) < row.toSlot {
				e.Store(Key{Hash: hash, Bytes: name}, start+int64(24*time.Hour))
			}
		}
		sample, names := e.SampleKept(), map[string]bool{}
		for _, k := range sample {
			names[string(k.name)] = true
		}
		if len(names) != len(sample) || len(sample) < min(keys, 2) || len(sample) > keptPlaces*keptPlaceKeys {
			t.Errorf("%d keys give a sample of %d, with %d different names", keys, len(sample), len(names))
		}
	}
}
