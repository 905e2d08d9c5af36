package persistence

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"

	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/resp"
)

// This file reads what releases up to 1.1.0 add to Redis's commands in an increment. They group the commands in
// blocks, each after a line that Redis treats as an annotation and ignores:
//
//	#cellserver bytes=117 records=1 clock=1900000000000000000 synced=4096 crc=0123abcd\r\n
//
// A replication offset and a revision are deletions of two keys that don't exist, which no client can produce:
//
//	DEL cellserver:repl-offset cellserver:repl-offset:1234
//	DEL cellserver:rev cellserver:rev:5f3a9c01:12:34567

const (
	blockPrefix = "#cellserver "
	// annotationBytes is the longest such line.
	annotationBytes = 127

	offsetKey   = "cellserver:repl-offset"
	revisionKey = "cellserver:rev"
)

// A textHeader is the line before a block of commands. Its numbers mean what they do in a blockHeader.
type textHeader struct {
	bytes       int64
	records     int64 // of the commands, without SELECT
	clockNanos  int64
	syncedBytes int64
	crc         uint32 // CRC-32C of the line up to "crc=" and the commands
	fieldsCRC   uint32 // of that part of the line alone
}

// covers reports whether the header has the checksum of these commands.
func (h *textHeader) covers(commands []byte) bool {
	return crc32.Update(h.fieldsCRC, castagnoli, commands) == h.crc
}

// parseTextHeader reads a whole line. A log can have a block for each call, so it allocates nothing.
func parseTextHeader(line []byte) (h textHeader, ok bool) {
	rest, ok := bytes.CutPrefix(line, []byte(blockPrefix))
	if !ok {
		return h, false
	}
	var numbers [4]int64
	for i, name := range [...]string{"bytes=", "records=", "clock=", "synced="} {
		end := bytes.IndexByte(rest, ' ')
		if end < len(name) || string(rest[:len(name)]) != name {
			return h, false
		}
		if numbers[i], ok = resp.ParseRedisInt(rest[len(name):end]); !ok {
			return h, false
		}
		rest = rest[end+1:]
	}
	h = textHeader{bytes: numbers[0], records: numbers[1], clockNanos: numbers[2], syncedBytes: numbers[3]}
	var crc [4]byte
	var end [2*len(crc) + len("\r\n")]byte
	if rest, ok = bytes.CutPrefix(rest, []byte("crc=")); !ok || len(rest) != len(end) {
		return h, false
	}
	_, err := hex.Decode(crc[:], rest[:2*len(crc)])
	h.crc, h.fieldsCRC = binary.BigEndian.Uint32(crc[:]), crc32.Checksum(line[:len(line)-len(rest)], castagnoli)
	asWritten := append(hex.AppendEncode(end[:0], crc[:]), '\r', '\n')
	return h, err == nil && bytes.Equal(asWritten, rest) && h.bytes >= 0 && h.bytes <= maxBlockBytes
}

// parseOffset returns the offset if the command is the record of one.
func parseOffset(words [][]byte) (offset int64, ok bool) {
	if len(words) != 3 || string(words[0]) != "DEL" || string(words[1]) != offsetKey {
		return 0, false
	}
	return resp.ParseRedisInt(bytes.TrimPrefix(words[2], []byte(offsetKey+":")))
}

// parseRevision returns the revision if the command is the record of one.
func parseRevision(words [][]byte) (r revision.Revision, ok bool) {
	if len(words) != 3 || string(words[0]) != "DEL" || string(words[1]) != revisionKey {
		return r, false
	}
	return revision.Parse(string(bytes.TrimPrefix(words[2], []byte(revisionKey+":")))), true
}
