package persistence

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

// TestStepIsOneBlock: however full the block before it is, no block ends within a step, so a torn tail
// has all of the step or none.
func TestStepIsOneBlock(t *testing.T) {
	s := openShop(t, onDisk(vfstest.NewDisk(1)), Settings{Policy: EverySecond})
	shards := []*ShardLog{s.log.Shard(false), s.log.Shard(false), s.log.Shard(false)}
	const steps, keysEach = 40, 50
	for step := range steps {
		for i := range keysEach * len(shards) {
			key := fmt.Sprintf("%d%s%d.%d", i, strings.Repeat("x", 200), step, i)
			shards[i%len(shards)].Set(0, uint64(i), []byte(key), later)
		}
		AppendTogether(shards, 0)
	}
	s.log.Flush()
	counts := recordsOfBlocks(t, s.file("appendonly.aof.1.incr.aof"))
	if len(counts) < 5 {
		t.Fatalf("only %d blocks", len(counts))
	}
	for i, count := range counts {
		if count%(keysEach*len(shards)) != 0 {
			t.Errorf("block %d has %d records", i, count)
		}
	}
}

// Shards change their log one by one, so steps may meet two logs. Each gets the effects of its own shards.
func TestJoinKeepsLogsApart(t *testing.T) {
	var shops []*shop
	var sinks []*ShardLog
	for range 2 {
		s := openShop(t, onDisk(vfstest.NewDisk(1)), Settings{Policy: Always})
		shops, sinks = append(shops, s), append(sinks, s.shards[:]...)
	}
	Join(sinks, now, func() {
		for _, s := range shops {
			s.set(0, "a", later)
			s.set(0, "b", later)
		}
	})
	for i, s := range shops {
		must(t, s.pass())
		if got, _ := s.reload(); len(got.tats) != 2 {
			t.Errorf("log %d has %v", i, got.tats)
		}
	}
}
