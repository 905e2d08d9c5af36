package storage

import (
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/persistence"
)

const (
	// pacedBytes of a snapshot or a base take some 100 µs to encode and write. A pause follows each.
	pacedBytes = 32 << 10
	pause      = time.Millisecond
	// slowBytes take some 40 µs to checksum and write.
	slowBytes = 16 << 10
	// maxRemoval bounds how long replaced files keep their space, on a disk that is slow to free it.
	maxRemoval = 4 * time.Second
	// quietAfter is how long keys must stay unchanged for the pauses to end.
	quietAfter = 20 * time.Millisecond
	// maxPiecesAtOnce make calls wait for some 5 ms, and give 2 MB: as much as 20,000 calls append.
	maxPiecesAtOnce = 64
)

// A pacer slows a snapshot or an AOF rewrite down while clients change keys, so that it takes about
// a tenth of a core, in short turns. On a quiet server it does nothing.
type pacer struct {
	shard.PieceWriter
	changes  func() uint64 // of the keyspace, ever
	isUrgent func() bool   // there are no pauses while it returns true; nil: never

	mayBeSlow func() bool // there is time for writeSlowly; nil: never
	flush     func()      // empties the buffer of the PieceWriter

	seen    uint64    // the last result of changes
	changed time.Time // when that was new
	bytes   int       // since the last pause
}

func (s *Store) paced(w shard.PieceWriter) *pacer {
	return &pacer{PieceWriter: w, changes: s.Shards.Changes, seen: s.Shards.Changes()}
}

func (p *pacer) Write(db int, entries []byte) error {
	if p.mayBeSlow != nil && p.isBusy() && p.mayBeSlow() {
		return p.writeSlowly(db, entries)
	}
	err := p.PieceWriter.Write(db, entries)
	if p.bytes += len(entries); p.bytes < pacedBytes {
		return err
	}
	p.bytes = 0
	if p.isBusy() && (p.isUrgent == nil || !p.isUrgent()) {
		time.Sleep(pause)
	}
	return err
}

func (p *pacer) isBusy() bool {
	if changes := p.changes(); changes != p.seen {
		p.seen, p.changed = changes, time.Now()
	}
	return time.Since(p.changed) < quietAfter
}

// writeSlowly pauses between encoding a piece and writing it, and after each part that it writes. On a
// core that the loop shares, a call then waits for one of these steps at most.
func (p *pacer) writeSlowly(db int, entries []byte) error {
	time.Sleep(pause)
	for part := range slices.Chunk(entries, slowBytes) {
		if err := p.PieceWriter.Write(db, part); err != nil {
			return err
		}
		p.flush()
		time.Sleep(pause)
	}
	return nil
}

// pausesUntil returns a function that pauses and returns true, as long as there is time for that.
func (p *pacer) pausesUntil(deadline time.Time) func() bool {
	return func() bool {
		if time.Now().After(deadline) || !p.isBusy() || !p.mayBeSlow() {
			return false
		}
		time.Sleep(pause)
		return true
	}
}

// A baseWriter keeps a rewrite from falling behind the calls, whose records fill the disk meanwhile.
// When the increment outgrows the base, the pauses end, and the rewrite takes longer turns.
type baseWriter struct {
	shard.PieceWriter
	stats      func() persistence.Stats // of the AOF
	startBytes int64                    // of the AOF when the rewrite began, plus what hasTime has excused
	allowance  func() int64

	baseBytes int64 // written so far
	lagBytes  int64 // by which the increment was too long at the last write
	awaited   bool  // no change is safe until there is a base
}

func (b *baseWriter) Write(db int, entries []byte) error {
	err := b.PieceWriter.Write(db, entries)
	stats := b.stats()
	b.baseBytes += int64(len(entries))
	b.lagBytes = max(0, stats.CurrentBytes-b.startBytes-b.baseBytes-persistence.RewriteLagBytes)
	b.awaited = stats.WaitingForBase
	return err
}

// hasTime reports whether the AOF is within its allowance. What it has grown until then is no lag.
func (b *baseWriter) hasTime() bool {
	bytes := b.stats().CurrentBytes
	if bytes >= b.allowance() {
		return false
	}
	b.startBytes = max(b.startBytes, bytes-b.baseBytes)
	return true
}

func (b *baseWriter) isUrgent() bool { return b.awaited || b.lagBytes > 0 }

// piecesAtOnce returns about as many pieces as make up for the lag.
func (b *baseWriter) piecesAtOnce() int { return int(min(1+b.lagBytes/pacedBytes, maxPiecesAtOnce)) }
