package storage

import (
	"time"

	"github.com/cellserver/cellserver/shard"
)

const (
	// pacedBytes of a snapshot or a base take some 100 µs to encode and write. A pause follows each.
	pacedBytes = 32 << 10
	pause      = time.Millisecond
	// quietAfter is how long keys must stay unchanged for the pauses to end.
	quietAfter = 20 * time.Millisecond
)

// A pacer slows a snapshot or an AOF rewrite down while clients change keys, so that it takes about
// a tenth of a core, in short turns. On a quiet server it does nothing.
type pacer struct {
	shard.PieceWriter
	changes  func() uint64 // of the keyspace, ever
	isUrgent func() bool   // there are no pauses while it returns true; nil: never

	seen    uint64    // the last result of changes
	changed time.Time // when that was new
	bytes   int       // since the last pause
}

func (s *Store) paced(w shard.PieceWriter) *pacer {
	return &pacer{PieceWriter: w, changes: s.Shards.Changes, seen: s.Shards.Changes()}
}

func (p *pacer) Write(db int, entries []byte) error {
	err := p.PieceWriter.Write(db, entries)
	if p.bytes += len(entries); p.bytes < pacedBytes {
		return err
	}
	p.bytes = 0
	if changes := p.changes(); changes != p.seen {
		p.seen, p.changed = changes, time.Now()
	}
	if time.Since(p.changed) < quietAfter && (p.isUrgent == nil || !p.isUrgent()) {
		time.Sleep(pause)
	}
	return err
}
