package storage

import (
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/persistence"
)

// This file slows snapshots and AOF rewrites down while clients change keys. On a quiet server it does nothing.

const (
	// pacedBytes of a snapshot or a base take some 100 µs to encode and write.
	pacedBytes = 32 << 10
	pause      = time.Millisecond
	// slowBytes take some 40 µs to checksum and write.
	slowBytes = 16 << 10
	// maxRemoval bounds how long replaced files keep their space, on a disk that is slow to free it.
	maxRemoval = 4 * time.Second
	// quietAfter is how long keys must stay unchanged for the pauses to end.
	quietAfter = 20 * time.Millisecond
	// maxPiecesAtOnce make calls wait for some 5 ms, and give 2 MB.
	maxPiecesAtOnce = 64
)

// An activity tells whether clients are changing keys.
type activity struct {
	changes func() uint64 // of the keyspace, ever
	seen    uint64        // the last result of changes
	changed time.Time     // when that was new
}

func (s *Store) activity() activity {
	return activity{changes: s.Shards.Changes, seen: s.Shards.Changes()}
}

func (a *activity) isBusy() bool {
	if changes := a.changes(); changes != a.seen {
		a.seen, a.changed = changes, time.Now()
	}
	return time.Since(a.changed) < quietAfter
}

// A pacer gives a snapshot about a tenth of a core, in short turns.
type pacer struct {
	shard.PieceWriter
	activity
	bytes int // since the last pause
}

func (s *Store) paced(w shard.PieceWriter) *pacer {
	return &pacer{PieceWriter: w, activity: s.activity()}
}

func (p *pacer) Write(db int, entries []byte) error {
	err := p.PieceWriter.Write(db, entries)
	if p.bytes += len(entries); p.bytes < pacedBytes {
		return err
	}
	p.bytes = 0
	if p.isBusy() {
		time.Sleep(pause)
	}
	return err
}

// A baseWriter writes as slowly as it can while still ending before the calls have used up the headroom. When
// it lags behind them, the pauses end, and it takes longer turns.
type baseWriter struct {
	activity
	rewrite *persistence.Rewrite
	stats   func() persistence.Stats // of the AOF

	startBytes, headroom, copyBytes int64 // when the rewrite began

	writtenBytes int64
	lagBytes     int64 // by which the AOF was too long at the last write
}

func (s *Store) newBaseWriter(aof *persistence.Log, rewrite *persistence.Rewrite) *baseWriter {
	stats, use := aof.Stats(), *s.diskUse.Load()
	use.memory, use.increments = s.UsedBytes(), stats.CurrentBytes-stats.BaseBytes
	return &baseWriter{
		activity: s.activity(), rewrite: rewrite, stats: aof.Stats,
		startBytes: stats.CurrentBytes, headroom: use.headroom(s.Config()), copyBytes: max(1, use.copyBytes()),
	}
}

func (b *baseWriter) Write(db int, entries []byte) error {
	b.writtenBytes += int64(len(entries))
	// The calls get a quarter of the headroom in advance, so that a short stall of the disk causes no hurry.
	stats, earned := b.stats(), 0.25+0.75*float64(b.writtenBytes)/float64(b.copyBytes)
	b.lagBytes = max(0, stats.CurrentBytes-b.startBytes-int64(earned*float64(b.headroom)))
	if b.lagBytes > 0 || stats.WaitingForBase || !b.isBusy() { // no change is safe until there is a base
		return b.rewrite.Write(db, entries)
	}
	// On a core that the loop shares, a call waits for one of these steps at most.
	time.Sleep(pause)
	for part := range slices.Chunk(entries, slowBytes) {
		if err := b.rewrite.Write(db, part); err != nil {
			return err
		}
		b.rewrite.Flush()
		time.Sleep(pause)
	}
	return nil
}

// piecesAtOnce returns about as many pieces as make up for the lag.
func (b *baseWriter) piecesAtOnce() int { return int(min(1+b.lagBytes/pacedBytes, maxPiecesAtOnce)) }

// pausesUntil returns a function that pauses and returns true, as long as there is time and reason for that.
func (a *activity) pausesUntil(deadline time.Time) func() bool {
	return func() bool {
		if time.Now().After(deadline) || !a.isBusy() {
			return false
		}
		time.Sleep(pause)
		return true
	}
}
