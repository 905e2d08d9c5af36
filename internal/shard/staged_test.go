package shard

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/shard/staging"
	"github.com/cellserver/cellserver/internal/sys/invariants"
	"github.com/cellserver/cellserver/internal/sys/slab"
	"github.com/cellserver/cellserver/persistence"
)

const loadNanos = 1_900_000_000_000_000_000

// rdbOf returns an RDB file with these items, and without a checksum.
func rdbOf(items ...[]byte) []byte {
	return append(append([]byte("REDIS0010"), bytes.Join(items, nil)...), 0xff, 0, 0, 0, 0, 0, 0, 0, 0)
}

func tatEntries(prefix string, n int, tatNanos int64) (entries []byte) {
	for i := range n {
		entries = persistence.AppendEntry(entries, fmt.Appendf(nil, "%s%012d", prefix, i), tatNanos+int64(i), eviction.Unknown)
	}
	return entries
}

// readStream reads a file as a replica does, which does not know its length.
func readStream(file []byte, sink persistence.Sink, progress func(int64) error) error {
	options := persistence.RDBOptions{NowNanos: loadNanos, Databases: engine.Databases, Progress: progress}
	_, _, err := persistence.ReadRDB(io.MultiReader(bytes.NewReader(file)), options, sink)
	return err
}

func contentsOf(s *Set) map[string]string {
	contents := map[string]string{}
	for i, shard := range s.shards {
		for db := range engine.Databases {
			for cursor, done := uint64(0), false; !done; done = cursor == 0 {
				cursor = shard.engine.ScanSegmentValues(db, cursor, func(key []byte, v engine.Value) {
					contents[fmt.Sprint(i, db, string(key))] += fmt.Sprint(v.TATNanos, string(v.Bytes), v.ExpiryMillis)
				})
			}
		}
	}
	return contents
}

// A Load ends with what storing the entries one by one leaves, also where a key comes again, with a
// value of the other kind or one too long to be staged.
func TestStagedLoadEqualsDirectLoad(t *testing.T) {
	random, count := rand.New(rand.NewPCG(1, 2)), 30_000
	if invariants.Enabled {
		count = 5000
	}
	var entries []byte
	for i := range count {
		n := random.IntN(8000)
		key := fmt.Appendf(nil, []string{"k%d", "{tag}%d"}[n%2], n)
		value := fmt.Append(nil, "v", i)[:random.IntN(3)]
		switch n {
		case 0:
			key = nil
		case 1, 2, 3, 4, 5, 6, 7, 8:
			key = append(key, strings.Repeat("k", staging.MaxBytes-len(key)-1)...)
		case 9:
			value = make([]byte, engine.MaxStringBytes)
		}
		if i%500 == 0 {
			entries = append(entries, 0xfe, []byte{0, 0, 0, 1, 15}[random.IntN(5)])
		}
		switch random.IntN(4) {
		case 0:
			entries = persistence.AppendStringEntry(entries, key, value, engine.NoExpiry, eviction.Unknown)
		case 1:
			entries = persistence.AppendStringEntry(entries, key, value, loadNanos/1e6+int64(i), eviction.Unknown)
		default:
			entries = persistence.AppendEntry(entries, key, loadNanos+int64(i-1000)*1e6, eviction.Unknown)
		}
	}
	for name, set := range map[string]*Set{"one shard": New(1), "three shards": New(3), "cluster": NewForSlots(2)} {
		staged, direct := set.NewLoad(), set.NewLoad()
		staged.PutBackNanos, direct.PutBackNanos = 5e9, 5e9
		if err := errors.Join(readStream(rdbOf(entries), staged, nil), readStream(rdbOf(entries), &direct.Sink, nil)); err != nil {
			t.Fatal(err)
		}
		if got, want := contentsOf(staged.Set), contentsOf(direct.Set); len(want) < count/3 || !maps.Equal(got, want) {
			t.Errorf("%s: %d keys differ from the %d of a direct load", name, len(got), len(want))
		}
		if staged.ExactChanges() != direct.ExactChanges() {
			t.Errorf("%s: %d changes, want %d", name, staged.ExactChanges(), direct.ExactChanges())
		}
		staged.Store(0, []byte("later"), 2*loadNanos-1e18)
		if key := staged.Key(0, []byte("later")); !staged.EngineOf(key).Live(key) {
			t.Errorf("%s: a key after the file is held back", name)
		}
		staged.Discard()
		direct.Discard()
	}
}

// A shutdown or a new master ends a load also while it stores, and Discard frees what is held back.
func TestStagedLoadIsAbandoned(t *testing.T) {
	const keys = 5000
	file, stop := rdbOf(tatEntries("key:", keys, loadNanos+1e9)), errors.New("stop")
	for _, row := range []struct {
		file []byte
		want error
	}{{file, stop}, {file[:len(file)-100], persistence.ErrDamage}} {
		l := New(1).NewLoad()
		err := readStream(row.file, l, func(int64) error {
			if l.Len(0) > 0 {
				return stop
			}
			return nil
		})
		if !errors.Is(err, row.want) || l.Len(0) > keys/10 {
			t.Errorf("%d keys are stored: %v, want %v", l.Len(0), err, row.want)
		}
		held := slab.InUse()
		if l.Discard(); l.UsedBytes() != 0 || held-slab.InUse() < 200*slab.Bytes {
			t.Errorf("%d bytes are left, and %d of slabs were freed", l.UsedBytes(), held-slab.InUse())
		}
	}
}
