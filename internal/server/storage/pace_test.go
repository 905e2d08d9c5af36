package storage

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

type countingWriter struct {
	bytes int
	err   error
}

func (w *countingWriter) Write(_ int, entries []byte) error {
	w.bytes += len(entries)
	return w.err
}

func TestPacer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var changes uint64
		out := &countingWriter{}
		p := &pacer{PieceWriter: out, activity: activity{changes: func() uint64 { return changes }}}
		write := func(pieces, bytes int, changed uint64) time.Duration {
			began := time.Now()
			for range pieces {
				changes += changed
				if err := p.Write(0, make([]byte, bytes)); err != out.err {
					t.Fatalf("got %v, want %v", err, out.err)
				}
			}
			return time.Since(began)
		}
		if took := write(100, pacedBytes, 0); took != 0 {
			t.Errorf("a quiet server pauses for %v", took)
		}
		if took := write(100, pacedBytes/4, 1); took != 25*pause {
			t.Errorf("a busy server pauses for %v, want %v", took, 25*pause)
		}
		if took := write(100, 0, 1); took != 0 {
			t.Errorf("empty databases take %v", took)
		}
		if took := write(100, pacedBytes, 0); took != quietAfter {
			t.Errorf("the pauses go on for %v after the last change, want %v", took, quietAfter)
		}
		if out.bytes != 225*pacedBytes {
			t.Errorf("%d bytes were written", out.bytes)
		}
		out.err = errors.New("disk full")
		write(2, pacedBytes/2, 1)
	})
}

// TestRewriteKeepsUp: however fast calls come between its turns, a rewrite ends before they have used up its
// headroom. With few calls, it takes its time.
func TestRewriteKeepsUp(t *testing.T) {
	const keys = 60_000
	var took []time.Duration
	for _, turnBytes := range []int64{60_000, 100} {
		synctest.Test(t, func(t *testing.T) {
			f := start(t, vfstest.NewDisk(1), "appendonly yes", "appendfsync no")
			sink, aof := &shard.Sink{Set: f.Shards}, f.AOF()
			for i := range keys {
				sink.Store(0, fmt.Append(nil, "key:", i), f.Clock.Now()+int64(time.Hour))
			}
			f.growBy(1)
			f.usedBytes = keys * 30
			rewrite, err := aof.Rewrite(f.logHeader())
			f.must(err)
			began, headroom := time.Now(), f.newBaseWriter(aof, rewrite).headroom
			f.must(f.writeBase(aof, rewrite, func(i int, encode func()) error {
				f.growBy(turnBytes)
				return directly(i, encode)
			}))
			took = append(took, time.Since(began))
			stats := aof.Stats()
			most := headroom + 2*engine.Databases*turnBytes // an empty one takes a turn too
			if increment := stats.CurrentBytes - stats.BaseBytes; increment > most {
				t.Errorf("the increment has %d bytes, want at most %d", increment, most)
			}
			if got := start(t, f.disk, "appendonly yes").Shards.Len(0); got < keys {
				t.Errorf("%d keys were restored", got)
			}
		})
	}
	if took[1] < took[0]*5/4 {
		t.Errorf("the rewrites took %v, want the second longer", took)
	}
}
