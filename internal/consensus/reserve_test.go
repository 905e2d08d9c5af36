package consensus

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// TestReserve: hundreds of entries fit into pages that the file has already, and restarts do not make
// it grow.
func TestReserve(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		a := n.start("ab")[0]
		size := func() int64 {
			time.Sleep(2 * saveEvery)
			info, err := os.Stat(filepath.Join(a.folder(), storeFile))
			if err != nil {
				t.Fatal(err)
			}
			return info.Size()
		}
		before := size()
		for slot := range 300 {
			change(t, a, addSlots("a", slot, slot))
		}
		if free := a.group.Load().store.FreeBytes(); free < reserveBytes/2 {
			t.Errorf("%d bytes are left", free)
		}
		for range 3 {
			n.stop("a")
			a = n.open("a")
			if got := size(); got != before {
				t.Fatalf("the file has grown from %d to %d bytes", before, got)
			}
		}
	})
}
