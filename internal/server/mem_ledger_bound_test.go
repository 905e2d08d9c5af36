package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/server/process"
)

// TestFloodWaitsForEviction: where kept keys leave little room, finding a key to evict takes longer than adding one.
// A flood must not outrun it, since nothing else bounds the short keys.
func TestFloodWaitsForEviction(t *testing.T) {
	fixStartupBytes(t)
	const most, nameBytes, batch = 8 << 20, 1000, 50
	eachShardCount(t, func(t *testing.T, shards int) {
		s := startServer(t, func(c *Config) { c.Shards, c.MaxMemoryBytes = shards, most })
		c, padding, peak := dial(t, s), strings.Repeat("x", nameBytes), int64(0)
		for round, limit := range [][]string{{"WINDOW", "5", "MONTH"}, {"0", "1", "3600"}} {
			for first := 0; first < most/nameBytes; first += batch {
				var pipeline strings.Builder
				for n := range batch {
					pipeline.WriteString(encode(append([]string{"CL.THROTTLE", fmt.Sprint(round, ":", first+n, padding)}, limit...)...))
				}
				c.send(pipeline.String())
				for range batch {
					c.read()
				}
				peak = max(peak, s.usedMemory())
			}
		}
		if peak > most+most/10 {
			t.Errorf("the server has used %d%% of maxmemory, want at most 110%%", 100*peak/most)
		}
	})
}

// fixStartupBytes keeps the test's own memory, and that of its earlier servers, from counting against maxmemory.
func fixStartupBytes(t *testing.T) {
	process.StartupBytes = func() uint64 { return ledgerStartup }
	t.Cleanup(func() { process.StartupBytes = process.AllocatedBytes })
}
