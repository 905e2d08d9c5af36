package shard

import (
	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/persistence"
)

// A PieceWriter takes encoded entries of one database: a snapshot, or a new base of the log.
type PieceWriter interface {
	Write(db int, entries []byte) error
}

// WritePieces writes all live keys, piece by piece, so that the keyspace can be used between any two pieces. A key is written
// as it was at some moment between the beginning and the end.
//
// use calls encode where the numbered shard may be used, and returns when that is done. Encoding a piece takes some 50 to 90
// microseconds, for 500 to 900 entries.
//
// If databases are swapped meanwhile, some keys would be written twice and others not at all. WritePieces then returns
// persistence.ErrSwapped, and its output is useless.
func (s *Set) WritePieces(w PieceWriter, use func(shard int, encode func()) error) error {
	var swaps uint64
	if err := use(0, func() { swaps = s.Swaps() }); err != nil {
		return err
	}
	return s.WritePiecesSince(swaps, w, use)
}

// Swaps returns how often databases were swapped. The caller must have the first shard.
func (s *Set) Swaps() uint64 { return s.shards[0].engine.Swaps() }

// WritePiecesSince is WritePieces for a copy that began when Swaps returned that number. Whoever loads such a copy repeats all later
// changes, so there must be no swap among them that the copy has already.
func (s *Set) WritePiecesSince(swaps uint64, w PieceWriter, use func(shard int, encode func()) error) error {
	var piece []byte
	for i, shard := range s.shards {
		for db := range engine.Databases {
			for cursor, done := uint64(0), false; !done; done = cursor == 0 {
				var swapped bool
				err := use(i, func() {
					swapped = shard.engine.Swaps() != swaps
					cursor, piece = encodePiece(shard.engine, db, cursor, piece[:0])
				})
				switch {
				case err != nil:
					return err
				case swapped:
					return persistence.ErrSwapped
				}
				if err := w.Write(db, piece); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func encodePiece(e *engine.Engine, db int, cursor uint64, buf []byte) (next uint64, entries []byte) {
	next = e.ScanSegmentValues(db, cursor, func(key []byte, v engine.Value) {
		if v.IsTAT() {
			buf = persistence.AppendEntry(buf, key, v.TATNanos)
		} else {
			buf = persistence.AppendStringEntry(buf, key, v.Bytes, v.ExpiryMillis)
		}
	})
	return next, buf
}
