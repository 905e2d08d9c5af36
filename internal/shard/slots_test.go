package shard

import (
	"fmt"
	"testing"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/slot"
)

// TestInSlots: each key comes once, whatever its kind, and long values make for short pieces.
func TestInSlots(t *testing.T) {
	set, want := NewForSlots(2), map[string]int{}
	var slots []int
	for tag := range 40 {
		slots = append(slots, slot.Of(fmt.Append(nil, tag)))
		for i := range 20 {
			key := set.Key(0, fmt.Appendf(nil, "{%d}%d", tag, i))
			if i%4 == 0 {
				set.EngineOf(key).Store(key, hour)
			} else {
				want[string(key.Bytes)] = engine.MaxStringBytes - i
				set.EngineOf(key).StoreString(key, make([]byte, engine.MaxStringBytes-i), engine.NoExpiry)
			}
		}
	}
	use := func(_ int, look func()) error { look(); return nil }
	found, tats := 0, 0
	for piece, err := range set.InSlots(slots, use) {
		bytes := 0
		for _, each := range piece {
			if len(each.Value.Bytes) != want[string(each.Key.Bytes)] {
				t.Fatalf("%s has %d bytes", each.Key.Bytes, len(each.Value.Bytes))
			}
			if each.Value.IsTAT() {
				tats++
			}
			found, bytes = found+1, bytes+len(each.Value.Bytes)
		}
		if err != nil || bytes > 1<<20 {
			t.Fatalf("a piece of %d bytes: %v", bytes, err)
		}
	}
	if found != 800 || tats != 200 {
		t.Errorf("%d keys and %d TATs, want 800 and 200", found, tats)
	}
}
