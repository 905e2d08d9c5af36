package shard

import (
	"bytes"
	"maps"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/engine/enginetest"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/keyspace"
	"github.com/cellserver/cellserver/persistence"
)

func wantLevels(t *testing.T, l *Load, want map[string]eviction.Level) {
	t.Helper()
	got, e := map[string]eviction.Level{}, l.At(0).Engine()
	enginetest.Each(e, 0, func(key []byte, v engine.Value) { got[string(key)] = e.VisitedLevel(0, v) })
	if !maps.Equal(got, want) {
		t.Errorf("levels %v, want %v", got, want)
	}
}

func TestLevelsInCommands(t *testing.T) {
	l := newSet(keyspace.NewHasher(), 1).NewLoad()
	applier := persistence.NewApplier(1, l, func(persistence.Event) error { return nil })
	for _, command := range []string{
		"SET little 2000000000000000000 pXAT 2000000000000", "SET some x PxAT 2000000000000", "SET half x pxAT 2000000000000",
		"SETEX next 100 x", "SET upper x PXAT 2000000000000", "SET lower x pxat 2000000000000",
	} {
		if err := applier.Apply(bytes.Fields([]byte(command)), persistence.Times{}); err != nil {
			t.Fatal(err)
		}
	}
	wantLevels(t, l, map[string]eviction.Level{"little": 1, "some": 2, "half": 3, "next": 0, "upper": 0, "lower": 0})
}

// A Redis has its LFU counters in the same field, and they say nothing about limits.
func TestLevelsInSnapshots(t *testing.T) {
	const expiry, end = "\xfc\x00\x20\x4a\xa9\xd1\x01\x00\x00", "\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	entries := strings.Join([]string{
		"", "\xf9\x05\x00\x01a\x132000000000000000000", "\xf9\x06\x00\xc0\x07\x01x", "\x00\xc0\x08\x01x", "\xf9\x07\x00\x01b\x01x", "\x00\x01c\x01x",
	}, expiry)
	for header, want := range map[string]map[string]eviction.Level{
		"\xfa\x10cellserver-clock\x131900000000000000000": {"a": 1, "7": 2, "8": 0, "b": 3, "c": 0},
		"": {"a": 0, "7": 0, "8": 0, "b": 0, "c": 0},
	} {
		l := newSet(keyspace.NewHasher(), 1).NewLoad()
		file := strings.NewReader("REDIS0010" + header + entries + end)
		if _, _, err := persistence.ReadRDB(file, persistence.RDBOptions{Databases: 1}, l); err != nil {
			t.Fatal(err)
		}
		wantLevels(t, l, want)
	}
}
