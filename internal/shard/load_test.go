package shard

import (
	"bytes"
	"testing"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/keyspace"
	"github.com/cellserver/cellserver/persistence"
)

var (
	_ persistence.Sink = (*Sink)(nil)
	_ engine.Effects   = (*persistence.ShardLog)(nil)
	_ engine.Effects   = (*replication.Feed)(nil)
)

func TestFilesAndEngineAgreeOnLimits(t *testing.T) {
	if persistence.MaxStringBytes != engine.MaxStringBytes || persistence.NoExpiry != engine.NoExpiry {
		t.Error("the longest value or the expiry of a lasting key differ")
	}
}

func TestSinkPutsStringsBack(t *testing.T) {
	const second, expiry = 1_000_000_000, 1_900_000_000_000
	sink := Sink{Set: newSet(keyspace.NewHasher(), 2), PutBackNanos: 5 * second, LimitsOnly: true}
	state := []byte("\xce\x11L\x01\x00\x00\x00\x00\x00\x00\x00\x1a")
	if !sink.KeepsString(state) || sink.KeepsString(state[:8]) || sink.KeepsString(nil) {
		t.Error("limits-only keeps other values than sound states")
	}
	sink.StoreString(0, []byte("log"), state, expiry)
	e, key := sink.find(0, []byte("log"))
	if v, _ := e.Value(key); v.ExpiryMillis != expiry-5000 || !bytes.Equal(v.Bytes, limitstate.PutBack(state, 5*second)) {
		t.Errorf("stored: %+v", v)
	}
	sink.StoreString(0, []byte("lasting"), state, engine.NoExpiry)
	sink.Store(0, []byte("tat"), expiry*1e6)
	for name, want := range map[string]int64{"log": expiry, "lasting": engine.NoExpiry, "tat": expiry} {
		if _, got, found := sink.LookupString(0, []byte(name)); !found || got != want {
			t.Errorf("%s expires at %d, want %d", name, got, want)
		}
	}
}

// TestThrottleOverwritesANumber, as redis-cell has done if it logs the call.
func TestThrottleOverwritesANumber(t *testing.T) {
	sink := Sink{Set: newSet(keyspace.NewHasher(), 1)}
	sink.StoreString(0, []byte("k"), []byte("5"), engine.NoExpiry)
	sink.Throttle(0, []byte("k"), &gcra.Limit{MaxBurst: 1, Count: 1, Period: 1}, 1, 1.9e18)
	if value, _, _ := sink.LookupString(0, []byte("k")); string(value) != "1900000001000000000" {
		t.Errorf("k is %q", value)
	}
}

// TestPassedTATStaysAString, although the shards of a load do not know the time yet.
func TestPassedTATStaysAString(t *testing.T) {
	const passed = "1900000000000000000"
	sink := Sink{Set: newSet(keyspace.NewHasher(), 1)}
	sink.StoreString(0, []byte("k"), []byte(passed), 1_900_000_000_900)
	sink.Advance(1.9e18 + 1e6)
	if value, _, _ := sink.LookupString(0, []byte("k")); string(value) != passed {
		t.Errorf("k is %q", value)
	}
}
