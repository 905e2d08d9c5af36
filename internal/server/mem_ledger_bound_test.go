package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/script"
)

// TestFloodWaitsForEviction: each call adds more keys than a loop can evict in evictTime. Such a flood must not
// outrun eviction, since short keys are never refused.
func TestFloodWaitsForEviction(t *testing.T) {
	parallel(t)
	const most, nameBytes, keysOfCall = 8 << 20, 1000, 200
	const flood = "for n = 1, ARGV[2] do redis.call('CL.THROTTLE', n .. ARGV[1], 0, 1, 3600) end"
	s := startServer(t, func(c *Config) { c.Shards, c.MaxMemoryBytes = 1, most })
	s.scripts.SetLimits(script.Options{}) // they would go by the heap of all tests
	c, padding, peak := dial(t, s), strings.Repeat("x", nameBytes), int64(0)
	const calls = 2 * most / nameBytes / keysOfCall
	for n := range calls {
		if reply := c.do("EVAL", flood, "0", fmt.Sprint(":", n, padding), fmt.Sprint(keysOfCall)); reply != "nil" {
			t.Fatal("the flood gets", reply)
		}
		peak = max(peak, s.maxmemory.UsedBytes())
	}
	if peak > most+most/5 {
		t.Errorf("the server has used %d%% of maxmemory, want at most 120%%", 100*peak/most)
	}
}
