package persistence

import (
	"bytes"

	"github.com/cellserver/cellserver/resp"
)

// A preloader is a Sink that stores faster if it is told the next keys beforehand: in a table that
// is larger than the processor's cache, it can then wait for the memory of all of them at once.
type preloader interface {
	Preload(db int, keys [][]byte)
}

// preloadedKeys is how many keys a preloader is told at a time.
const preloadedKeys = 64

// beforeSetKey is what comes before the length of the key in a SET.
var beforeSetKey = []byte("SET\r\n$")

// preload tells the sink the keys of the next SET commands in the buffer. It only searches for what
// looks like one, and assumes that the database stays the same: a wrong key costs nothing but time.
func (r *aofReader) preload() {
	sink, ok := r.applier.Sink.(preloader)
	if !ok || !r.applier.exists(r.applier.db) {
		return
	}
	keys, rest := r.nextKeys[:0], r.buf[r.pos:]
	for len(keys) < preloadedKeys && len(rest) > 0 {
		var digits []byte
		_, rest, _ = bytes.Cut(rest, beforeSetKey)
		digits, rest, _ = bytes.Cut(rest, []byte("\r\n"))
		if n, ok := resp.ParseRedisInt(digits); ok && 0 <= n && n <= int64(min(len(rest), MaxKeyBytes)) {
			keys, rest = append(keys, rest[:n]), rest[n:]
		}
	}
	sink.Preload(r.applier.db, keys)
	r.preloaded = r.offset + int64(len(r.buf)-len(rest))
}
