package shard

import (
	"fmt"
	"slices"
	"testing"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/persistence"
)

const hour = int64(3600e9)

// fill stores keys "0" to "n-1" in a database.
func fill(s *Set, db, n int) {
	for i := range n {
		key := s.Key(db, fmt.Append(nil, i))
		s.EngineOf(key).Store(key, hour+int64(i))
	}
}

// TestKeysAreSpreadEvenly: every way of asking says the same shard, and no shard has much more than its part.
func TestKeysAreSpreadEvenly(t *testing.T) {
	for _, shards := range []int{1, 3, 64} {
		set := New(shards)
		const keys = 64_000
		for i := range keys {
			key := set.Key(0, fmt.Append(nil, i))
			if of := set.OfKey(key.Bytes); of != set.OfHash(key.Hash) || set.At(of).Engine() != set.EngineOf(key) {
				t.Fatalf("key %d of %d shards is of several", i, shards)
			}
		}
		fill(set, 0, keys)
		for _, i := range set.All() {
			if n, part := set.At(i).Engine().Len(0), keys/shards; n < part*8/10 || n > part*12/10 {
				t.Errorf("shard %d of %d has %d keys", i, shards, n)
			}
		}
		if set.OfHash(0) != 0 || set.OfHash(1<<64-1) != shards-1 {
			t.Errorf("the first hash is of shard %d and the last of %d", set.OfHash(0), set.OfHash(1<<64-1))
		}
	}
}

// TestKeysOfASlotAreFound: all keys of a slot are in its shard, and the slots in a row that a node of a cluster owns are spread.
func TestKeysOfASlotAreFound(t *testing.T) {
	set := NewForSlots(3)
	fill(set, 0, 100_000)
	counts, found := make([]int, 3), 0
	for i := range slot.Count / 3 {
		counts[set.OfSlot(i)]++
		set.EachInSlot(i, func(key []byte, v engine.Value) bool {
			if slot.Of(key) != i || v.TATNanos < hour {
				t.Fatalf("slot %d has %s", i, key)
			}
			found++
			return true
		})
	}
	want := 0
	for i := range 100_000 {
		if slot.Of(fmt.Append(nil, i)) < slot.Count/3 {
			want++
		}
	}
	if found != want {
		t.Errorf("%d keys, want %d", found, want)
	}
	for i, n := range counts {
		if part := slot.Count / 9; n < part*9/10 || n > part*11/10 {
			t.Errorf("shard %d has %d of %d slots", i, n, slot.Count/3)
		}
	}
	for i := range 10_000 { // one slot has many segments
		key := set.Key(0, fmt.Append(nil, "{1}", i))
		set.EngineOf(key).Store(key, hour+int64(i))
	}
	pieces, wanted := 0, []int{0, 1, 2, 700, slot.Count - 1, slot.Of([]byte("1"))}
	for piece, err := range set.InSlots(wanted, func(_ int, look func()) error { look(); return nil }) {
		for _, each := range piece {
			if i := slot.Of(each.Key.Bytes); each.Value.TATNanos < hour || err != nil || !slices.Contains(wanted, i) {
				t.Fatalf("%s of slot %d: %v", each.Key.Bytes, i, err)
			}
			pieces++
		}
	}
	for _, i := range wanted {
		set.EachInSlot(i, func([]byte, engine.Value) bool { pieces--; return true })
	}
	if pieces != 0 {
		t.Errorf("InSlots has returned %d keys too many", pieces)
	}
	visited := 0
	set.EachInSlot(slot.Of([]byte("1")), func([]byte, engine.Value) bool {
		visited++
		return false
	})
	if visited != 1 {
		t.Errorf("%d keys were visited after the last one wanted", visited-1)
	}
}

// TestKeysOfATagAreTogether, also those that are found after their table has grown and those of a load, and the tags are spread.
func TestKeysOfATagAreTogether(t *testing.T) {
	const tags, keysEach = 3_000, 5
	set := New(3)
	load := set.NewLoad()
	for i := range tags * keysEach {
		load.Store(0, fmt.Appendf(nil, "{user:%d}:%d", i%tags, i/tags), hour+int64(i))
	}
	for _, i := range set.All() {
		if n, part := load.At(i).Engine().Len(0), tags*keysEach/3; n < part*8/10 || n > part*12/10 {
			t.Errorf("shard %d has %d keys", i, n)
		}
		set.At(i).TakeOver(load)
	}
	for i := range tags * keysEach {
		key := set.Key(0, fmt.Appendf(nil, "{user:%d}:%d", i%tags, i/tags))
		if tatNanos, _ := set.EngineOf(key).Get(key); tatNanos != hour+int64(i) {
			t.Fatalf("%s has the TAT %d", key.Bytes, tatNanos)
		}
		if of := set.OfKey(fmt.Appendf(nil, "user:%d", i%tags)); set.OfHash(key.Hash) != of {
			t.Fatalf("%s is of shard %d, and its tag of %d", key.Bytes, set.OfHash(key.Hash), of)
		}
	}
}

// teller notes which shard is told of changes of whole databases.
type teller struct {
	shard int
	told  *[]string
}

func (teller) Set(int, uint64, []byte, int64)               {}
func (teller) SetString(int, uint64, []byte, []byte, int64) {}
func (teller) Delete(int, uint64, []byte)                   {}
func (s teller) Flush(db int)                               { *s.told = append(*s.told, fmt.Sprint(s.shard, " flush ", db)) }
func (s teller) Swap(a, b int)                              { *s.told = append(*s.told, fmt.Sprint(s.shard, " swap ", a, b)) }

// TestTheFirstShardIsToldLast, as the log needs it.
func TestTheFirstShardIsToldLast(t *testing.T) {
	set := New(3)
	fill(set, 4, 100)
	var told []string
	for _, i := range set.All() {
		set.At(i).Engine().Attach(teller{i, &told})
	}
	set.Swap(4, 5)
	if set.Len(4) != 0 || set.Len(5) != 100 {
		t.Errorf("%d and %d keys are in the databases", set.Len(4), set.Len(5))
	}
	set.Flush(5)
	if set.Len(5) != 0 {
		t.Errorf("%d keys are left", set.Len(5))
	}
	want := []string{"2 swap 4 5", "1 swap 4 5", "0 swap 4 5", "2 flush 5", "1 flush 5", "0 flush 5"}
	if !slices.Equal(told, want) {
		t.Errorf("%q are told", told)
	}
}

func TestChanges(t *testing.T) {
	set := New(3)
	fill(set, 0, 100)
	if set.Changes() != 0 || set.ExactChanges() != 100 {
		t.Errorf("%d changes are counted of %d", set.Changes(), set.ExactChanges())
	}
	for range 2 {
		for _, i := range set.All() {
			set.At(i).CountChanges()
		}
		if set.Changes() != 100 {
			t.Errorf("%d changes are counted", set.Changes())
		}
	}
}

// pieces collects the bytes of pieces by database.
type pieces [engine.Databases][]byte

func (p *pieces) Write(db int, entries []byte) error {
	p[db] = append(p[db], entries...)
	return nil
}

func TestPiecesHaveEveryKeyOnce(t *testing.T) {
	set := New(3)
	fill(set, 0, 5000)
	fill(set, 7, 10)
	var got pieces
	uses := 0
	err := set.WritePieces(&got, func(_ int, encode func()) error { uses++; encode(); return nil })
	if err != nil {
		t.Fatal(err)
	}
	for db, keys := range map[int]int{0: 5000, 7: 10, 1: 0} {
		want := 0
		for i := range keys {
			want += len(persistence.AppendEntry(nil, fmt.Append(nil, i), hour, eviction.Unknown))
		}
		if len(got[db]) != want {
			t.Errorf("database %d takes %d bytes, not %d", db, len(got[db]), want)
		}
	}
	if uses <= 3*engine.Databases+1 {
		t.Errorf("5000 keys are encoded in %d pieces", uses)
	}
}

// TestPiecesAndSwaps: swapping databases between two pieces makes the output useless; before and after the walk it is allowed.
func TestPiecesAndSwaps(t *testing.T) {
	set := New(2)
	fill(set, 0, 10)
	set.Swap(0, 1)
	for _, swapAt := range []int{0, 1, 20, 33, 34} { // one use begins the walk, and 32 databases follow
		uses := 0
		err := set.WritePieces(&pieces{}, func(_ int, encode func()) error {
			if uses == swapAt {
				set.Swap(0, 1)
			}
			uses++
			encode()
			return nil
		})
		if swapped := swapAt > 0 && swapAt < 33; swapped != (err == persistence.ErrSwapped) || !swapped && err != nil {
			t.Errorf("swap at use %d: %v", swapAt, err)
		}
	}
}

// TestLoadIsApartUntilTakenOver, with all times put back.
func TestLoadIsApartUntilTakenOver(t *testing.T) {
	set := New(3)
	load := set.NewLoad()
	load.PutBackNanos = 5
	for i := range 100 {
		load.Store(0, fmt.Append(nil, i), hour)
	}
	load.Delete(0, []byte("7"))
	load.Throttle(0, []byte("called"), &gcra.Limit{MaxBurst: 1, Count: 1, Period: 60}, 1, hour/2)
	if set.Len(0) != 0 || load.Len(0) != 100 {
		t.Fatalf("%d keys are served and %d loaded", set.Len(0), load.Len(0))
	}
	for _, i := range set.All() {
		set.At(i).TakeOver(load)
	}
	for name, want := range map[string]int64{"1": hour - 5, "7": 0, "called": hour/2 - 5 + 60e9} {
		key := set.Key(0, []byte(name))
		if tatNanos, live := set.EngineOf(key).Get(key); live != (want != 0) || live && tatNanos != want {
			t.Errorf("%s has the TAT %d (%v), not %d", name, tatNanos, live, want)
		}
	}
}

// TestAdopt: the new keys are served at once, the sinks are told that the old ones are gone, and nobody goes on with a walk.
func TestAdopt(t *testing.T) {
	set := New(3)
	fill(set, 4, 100)
	load := set.NewLoad()
	fill(load.Set, 2, 5000)
	load.Advance(17)
	var told []string
	set.At(0).Engine().Attach(teller{0, &told})
	walks := 0
	err := set.WritePieces(&pieces{}, func(_ int, encode func()) error {
		if walks++; walks == 2 {
			set.Adopt(load)
		}
		encode()
		return nil
	})
	if err != persistence.ErrSwapped {
		t.Errorf("a walk goes on: %v", err)
	}
	if set.Len(4) != 0 || set.Len(2) != 5000 || set.At(1).Engine().Now() != 17 {
		t.Errorf("%d and %d keys are served, at %d", set.Len(4), set.Len(2), set.At(1).Engine().Now())
	}
	if len(told) != engine.Databases || !slices.Contains(told, "0 flush 4") {
		t.Errorf("%q are told", told)
	}
	load.Discard()
	for _, i := range load.All() {
		if bytes := load.At(i).Engine().UsedBytes(); bytes > 0 {
			t.Errorf("%d bytes are left of shard %d", bytes, i)
		}
	}
}
