package persistence

import (
	"bytes"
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
			key := fmt.Sprintf("step%02d.%d%s", step, i, strings.Repeat("x", 200))
			shards[i%len(shards)].Set(0, uint64(i), []byte(key), later)
		}
		AppendTogether(shards, 0)
	}
	s.log.Flush()
	blocks := bytes.Split([]byte(s.file("appendonly.aof.1.incr.aof")), []byte(blockPrefix))
	if len(blocks) < 5 {
		t.Fatalf("only %d blocks", len(blocks))
	}
	for step := range steps {
		most := 0
		for _, block := range blocks {
			most = max(most, bytes.Count(block, fmt.Appendf(nil, "step%02d.", step)))
		}
		if most != keysEach*len(shards) {
			t.Errorf("step %d: no block has more than %d of its keys", step, most)
		}
	}
}
