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
	"github.com/cellserver/cellserver/persistence"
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
		p := &pacer{PieceWriter: out, changes: func() uint64 { return changes }}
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
		p.isUrgent = func() bool { return true }
		if took := write(100, pacedBytes, 1); took != 0 {
			t.Errorf("urgent work pauses for %v", took)
		}
		if out.bytes != 325*pacedBytes {
			t.Errorf("%d bytes were written", out.bytes)
		}
		out.err = errors.New("disk full")
		write(2, pacedBytes/2, 1)
	})
}

// TestRewriteKeepsUp: however fast calls come between its turns, a rewrite's increment stays about as
// short as its base.
func TestRewriteKeepsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys, callsPerTurn = 60_000, 2000
		f := start(t, vfstest.NewDisk(1), "appendonly yes", "appendfsync no")
		sink, aof := &shard.Sink{Set: f.Shards}, f.AOF()
		call := func(keys int) {
			for i := range keys {
				sink.Store(0, fmt.Append(nil, "key:", i), f.Clock.Now()+int64(time.Hour))
			}
			f.set(0, "key:0")
			aof.Flush()
		}
		call(keys)
		rewrite, err := aof.Rewrite(f.logHeader())
		f.must(err)
		var turnBytes int64
		f.must(f.writeBase(aof, rewrite, func(i int, encode func()) error {
			before := aof.Stats().CurrentBytes
			call(callsPerTurn)
			turnBytes = aof.Stats().CurrentBytes - before
			return directly(i, encode)
		}))
		stats := aof.Stats()
		most := stats.BaseBytes + persistence.RewriteLagBytes + 2*engine.Databases*turnBytes // an empty one takes a turn too
		if increment := stats.CurrentBytes - stats.BaseBytes; increment > most {
			t.Errorf("the base has %d bytes and its increment %d, with %d in each turn", stats.BaseBytes, increment, turnBytes)
		}
		if got := start(t, f.disk, "appendonly yes").Shards.Len(0); got != keys {
			t.Errorf("%d keys were restored", got)
		}
	})
}
