package shard

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/engine/enginetest"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/persistence"
)

// randomAOF writes mostly TATs, some of which have passed, with all other records in between.
func randomAOF(t *testing.T, seed uint64, nowNanos int64) persistence.Place {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	place := persistence.Place{FS: vfstest.NewDisk(seed), Dir: ".", DirName: "aof", FileName: "aof"}
	log, err := persistence.OpenLog(place, persistence.Settings{Policy: persistence.No}, nil, nowNanos)
	check(err)
	rewrite, err := log.Rewrite(persistence.RDBHeader{ClockNanos: nowNanos})
	check(err)
	check(rewrite.Finish(nil))
	random, out, level := rand.New(rand.NewPCG(seed, 0)), log.Shard(true), new(eviction.Level)
	out.ReadLevelsFrom(level)
	for range 8000 {
		n, db := random.Uint64N(10<<(seed%10)), random.IntN(3)/2
		key, tat := fmt.Append(nil, "key:", n), nowNanos+1e10+random.Int64N(1e12)
		*level = eviction.Level(random.IntN(eviction.Levels))
		switch kind := random.IntN(3000); {
		case kind == 0:
			out.Flush(db)
		case kind == 1:
			out.Swap(0, 1)
		case kind < 30:
			out.Delete(db, n, key)
		case kind < 60:
			out.SetString(db, n, key, fmt.Append(nil, tat), tat/1e6+1e6)
		case kind < 90:
			out.Set(db, n, key, nowNanos-random.Int64N(2))
		case kind < 400:
			out.Append()
			log.Flush()
		default:
			out.Set(db, n, key, tat)
		}
	}
	out.Append()
	check(log.Close())
	return place
}

// A Load gets an AOF's TATs in batches, and a plain Sink one by one.
func TestBatchesLoadLikeSingleRecords(t *testing.T) {
	const nowNanos int64 = 1.9e18
	for seed := range testenv.Sizes[uint64](6, 30, 30) {
		place := randomAOF(t, seed, nowNanos)
		load := func(sinkOf func(*Load) persistence.Sink) (*persistence.Loaded, map[string]string) {
			l := New(1 + int(seed%3)).NewLoad()
			defer l.Discard()
			l.LimitsOnly, l.PutBackNanos, l.PutBackFromNanos = seed%7 == 0, int64(seed%2)*1e9, nowNanos
			loaded, err := persistence.LoadLog(place, persistence.LoadOptions{NowNanos: nowNanos, Databases: 2}, sinkOf(l))
			if err != nil {
				t.Fatal(err)
			}
			keys := map[string]string{}
			for _, s := range l.shards {
				for db := range 2 {
					enginetest.Each(s.engine, db, func(key []byte, v engine.Value) {
						keys[fmt.Sprint(db, string(key))] = fmt.Sprint(v, s.engine.VisitedLevel(db, v))
					})
				}
			}
			return loaded, keys
		}
		got, keys := load(func(l *Load) persistence.Sink { return l })
		want, wantKeys := load(func(l *Load) persistence.Sink { return &l.Sink })
		counts := func(l *persistence.Loaded) []any { return []any{l.Records, l.Entries, l.Expired, l.OtherStrings} }
		if len(keys) == 0 || !maps.Equal(keys, wantKeys) || !reflect.DeepEqual(counts(got), counts(want)) {
			t.Errorf("seed %d: %d keys and the counts %v differ from %d keys and %v", seed, len(keys), counts(got), len(wantKeys), counts(want))
		}
	}
}
