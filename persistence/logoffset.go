package persistence

import (
	"bytes"
	"strconv"

	"github.com/cellserver/cellserver/resp"
)

// A log records a replication offset as
//
//	DEL cellserver:repl-offset cellserver:repl-offset:1234
//
// Redis and earlier releases load that as the deletion of keys that don't exist, whereas those
// releases take an unknown annotation for damage. No effect is encoded as a DEL of two keys, so no
// client can produce this record.
const offsetKey = "cellserver:repl-offset"

// RecordOffset declares that every change up to this offset of the replication stream has been
// appended. The next write records that after those changes, and rewrites keep it. LoadLog returns
// the highest offset that it finds in Stream.Offset, so files that lose changes lose their offsets.
func (l *Log) RecordOffset(offset int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.offset = max(l.offset, offset)
}

// offset encodes the record of a replication offset.
func (e *encoder) offset(offset int64) {
	var buf [64]byte
	value := strconv.AppendInt(append(buf[:0], offsetKey+":"...), offset, 10)
	e.commands.Bytes = resp.AppendCommand(e.commands.Bytes, [][]byte{[]byte("DEL"), []byte(offsetKey), value})
}

// parseOffset returns the offset if the command is the record of one.
func parseOffset(words [][]byte) (offset int64, ok bool) {
	if len(words) != 3 || string(words[0]) != "DEL" || string(words[1]) != offsetKey {
		return 0, false
	}
	return resp.ParseRedisInt(bytes.TrimPrefix(words[2], []byte(offsetKey+":")))
}
