package slab

import (
	"os"
	"strings"
	"testing"
)

// Huge pages do not each become a mapping, of which Linux allows a process some 65,000.
func TestHugePagesShareMappings(t *testing.T) {
	mappings := func() int {
		maps, err := os.ReadFile("/proc/self/maps")
		if err != nil {
			t.Fatal(err)
		}
		return strings.Count(string(maps), "\n")
	}
	const pages = 6 * extentsAtOnce
	before := mappings()
	for range pages / extentsAtOnce {
		for _, memory := range mapExtents() {
			makeHuge(memory)
			for i := range slabsPerExtent {
				discard((&extent{memory: memory}).part(i).memory)
			}
		}
	}
	if added := mappings() - before; added > pages/2 {
		t.Errorf("%d more mappings for %d huge pages", added, pages)
	}
}
