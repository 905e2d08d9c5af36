package migrate

import (
	"errors"
	"fmt"
	"testing"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/shard"
)

// TestChangeKeys: a loop is held up for 256 of its own keys at most, and the first error ends the work.
func TestChangeKeys(t *testing.T) {
	errChange := errors.New("the change has failed")
	for _, row := range []struct {
		failsAt int
		batches string
		err     error
	}{
		{0, "[256 256 1 1]", nil},
		{258, "[256 2]", errChange},
	} {
		s := newSource(t, nil)
		var keys []shard.KeyValue
		for i := range 513 {
			keys = append(keys, shard.KeyValue{Key: s.Shards.Key(0, fmt.Append(nil, "{foo}", i))})
		}
		keys = append(keys, shard.KeyValue{Key: s.Shards.Key(0, []byte("bar"))}) // of the second shard
		var batches []int
		onShard, calls := s.OnShard, 0
		s.OnShard = func(index int, do func(*shard.Shard, int64)) error {
			batches = append(batches, 0)
			return onShard(index, do)
		}
		err := s.ChangeKeys(keys, func(e *engine.Engine, each *shard.KeyValue) error {
			if e != s.Shards.EngineOf(each.Key) || e.Now() != now {
				t.Fatalf("%s: another engine, or the time %d", each.Key.Bytes, e.Now())
			}
			batches[len(batches)-1]++
			if calls++; calls == row.failsAt {
				return errChange
			}
			return nil
		})
		check(t, "error", err, row.err)
		check(t, "batches", fmt.Sprint(batches), row.batches)
	}
}
