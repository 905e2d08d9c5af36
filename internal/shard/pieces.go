package shard

import (
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/eviction"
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
	return s.writeAll(w, use, encodePiece)
}

// WriteBase is WritePieces for a new base of the log. It leaves out keys that SetMinTTL has kept from
// the log. Each time that it uses a shard, it encodes as many pieces as atOnce returns, 1 or more.
func (s *Set) WriteBase(w PieceWriter, use func(shard int, encode func()) error, atOnce func() int) error {
	return s.writeAll(w, use, func(e *engine.Engine, db int, cursor uint64, buf []byte) (uint64, []byte) {
		visit := func(key []byte, v engine.Value) {
			if !e.WasSkipped(db, key, v) {
				buf = appendEntry(buf, key, v, e.VisitedLevel(db, v))
			}
		}
		for range atOnce() {
			if cursor = e.ScanSegmentValues(db, cursor, visit); cursor == 0 {
				break
			}
		}
		return cursor, buf
	})
}

// An encoder appends the entries of a database from a cursor on to buf, as far as it likes.
type encoder func(e *engine.Engine, db int, cursor uint64, buf []byte) (next uint64, entries []byte)

func (s *Set) writeAll(w PieceWriter, use func(shard int, encode func()) error, encode encoder) error {
	var swaps uint64
	if err := use(0, func() { swaps = s.Swaps() }); err != nil {
		return err
	}
	return s.writeSince(swaps, w, use, encode)
}

// Swaps returns how often databases were swapped. The caller must have the first shard.
func (s *Set) Swaps() uint64 { return s.shards[0].Engine().Swaps() }

// WritePiecesSince is WritePieces for a copy that began when Swaps returned that number. Whoever loads such a copy repeats all later
// changes, so there must be no swap among them that the copy has already.
func (s *Set) WritePiecesSince(swaps uint64, w PieceWriter, use func(shard int, encode func()) error) error {
	return s.writeSince(swaps, w, use, encodePiece)
}

func (s *Set) writeSince(swaps uint64, w PieceWriter, use func(shard int, encode func()) error, encode encoder) error {
	var piece []byte
	for i, shard := range s.shards {
		for db := range engine.Databases {
			for cursor, done := uint64(0), false; !done; done = cursor == 0 {
				var swapped bool
				err := use(i, func() {
					swapped = shard.Engine().Swaps() != swaps
					cursor, piece = encode(shard.Engine(), db, cursor, piece[:0])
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
	next = e.ScanSegmentValues(db, cursor, func(key []byte, v engine.Value) { buf = appendEntry(buf, key, v, e.VisitedLevel(db, v)) })
	return next, buf
}

func appendEntry(buf, key []byte, v engine.Value, level eviction.Level) []byte {
	if v.IsTAT() {
		return persistence.AppendEntry(buf, key, v.TATNanos, level)
	}
	return persistence.AppendStringEntry(buf, key, v.Bytes, v.ExpiryMillis, level)
}
