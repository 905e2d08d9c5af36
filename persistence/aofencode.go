package persistence

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"strconv"

	"github.com/cellserver/cellserver/resp"
)

const (
	blockPrefix = "#cellserver "
	// annotationBytes is the longest line that may begin with #: Redis 7 reads such a line into a buffer of that size plus a
	// zero byte.
	annotationBytes = 127
	// blockBytes is the size from which a block is closed between two steps.
	blockBytes = 128 << 10
	// splitBlockBytes is the size at which a block is closed within a step, of which a crash can then
	// leave a part. A step of 256 KiB fits after the largest block and after SharedBytes of smaller steps.
	// Below maxBlockBytes, one more command fits: a key of MaxKeyBytes with a value of MaxStringBytes.
	splitBlockBytes = 512 << 10
	// maxBlockBytes is the longest block that a reader accepts.
	maxBlockBytes = 1 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// blockHeader is the line before a block of commands:
//
//	#cellserver bytes=117 records=1 clock=1900000000000000000 synced=4096 crc=0123abcd\r\n
type blockHeader struct {
	bytes       int64  // of the commands
	records     int64  // of the commands, without SELECT
	clockNanos  int64  // the store's clock when it was written
	syncedBytes int64  // how much of the file was safe on disk before the block was written
	crc         uint32 // CRC-32C of the line up to "crc=" and the commands
	fieldsCRC   uint32 // of that part of the line alone; set by parseBlockHeader
}

// appendFields appends the part of the line that the checksum covers.
func (h *blockHeader) appendFields(dst []byte) []byte {
	dst = append(dst, blockPrefix...)
	dst = strconv.AppendInt(append(dst, "bytes="...), h.bytes, 10)
	dst = strconv.AppendInt(append(dst, " records="...), h.records, 10)
	dst = strconv.AppendInt(append(dst, " clock="...), h.clockNanos, 10)
	dst = strconv.AppendInt(append(dst, " synced="...), h.syncedBytes, 10)
	return append(dst, " crc="...)
}

// appendCRC appends the rest of the line.
func (h *blockHeader) appendCRC(dst []byte) []byte {
	const digits = "0123456789abcdef"
	for shift := 28; shift >= 0; shift -= 4 {
		dst = append(dst, digits[h.crc>>shift&15])
	}
	return append(dst, '\r', '\n')
}

// covers reports whether a header that was parsed has the checksum of these commands.
func (h *blockHeader) covers(commands []byte) bool {
	return crc32.Update(h.fieldsCRC, castagnoli, commands) == h.crc
}

func checksum(fields, commands []byte) uint32 {
	return crc32.Update(crc32.Checksum(fields, castagnoli), castagnoli, commands)
}

// parseBlockHeader reads a whole line. It accepts only what appendFields and appendCRC write. A log
// can have a block for each call, so it allocates nothing.
func parseBlockHeader(line []byte) (h blockHeader, ok bool) {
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
	h = blockHeader{bytes: numbers[0], records: numbers[1], clockNanos: numbers[2], syncedBytes: numbers[3]}
	var crc [4]byte
	var end [2*len(crc) + len("\r\n")]byte
	if rest, ok = bytes.CutPrefix(rest, []byte("crc=")); !ok || len(rest) != len(end) {
		return h, false
	}
	_, err := hex.Decode(crc[:], rest[:2*len(crc)])
	h.crc, h.fieldsCRC = binary.BigEndian.Uint32(crc[:]), crc32.Checksum(line[:len(line)-len(rest)], castagnoli)
	return h, err == nil && bytes.Equal(h.appendCRC(end[:0]), rest) && h.bytes >= 0 && h.bytes <= maxBlockBytes
}

// An encoder encodes effects as blocks.
type encoder struct {
	buf        []byte   // finished blocks
	commands   Commands // of the unfinished one
	header     blockHeader
	timestamps bool  // with Redis's own annotation of the time, to the second
	lastSecond int64 // of the last such annotation in the file
}

// begin prepares for blocks that are written at this time, to a file whose first syncedBytes are safe on disk.
func (e *encoder) begin(clockNanos, syncedBytes int64) {
	e.buf = e.buf[:0]
	e.commands.Reset()
	e.header = blockHeader{clockNanos: clockNanos, syncedBytes: syncedBytes}
}

// batch appends some of the batch's effects.
func (e *encoder) batch(b *Batch, from, to int) {
	for i := from; i < to; i++ {
		r := &b.records[i]
		e.commands.Level = r.effect.level()
		switch r.effect.kind() {
		case setsTAT:
			e.commands.Set(int(r.db), b.key(r), r.deadline)
		case setsString:
			e.commands.SetString(int(r.db), b.key(r), b.value(i), r.deadline)
		case deletes:
			e.commands.Delete(int(r.db), b.key(r))
		}
		if len(e.commands.Bytes) >= splitBlockBytes {
			e.end()
		}
	}
}

// flush records that a database was emptied.
func (e *encoder) flush(db int) {
	e.commands.Flush(db)
	e.endFull()
}

// swap records that two databases were swapped.
func (e *encoder) swap(a, b int) {
	e.commands.Swap(a, b)
	e.endFull()
}

// endFull finishes the block if it is large enough.
func (e *encoder) endFull() {
	if len(e.commands.Bytes) >= blockBytes {
		e.end()
	}
}

// end finishes the block, if it holds anything.
func (e *encoder) end() {
	commands := e.commands.Bytes
	if len(commands) == 0 {
		return
	}
	if second := e.header.clockNanos / 1e9; e.timestamps && second > e.lastSecond {
		e.buf = append(strconv.AppendInt(append(e.buf, timestampPrefix...), second, 10), '\r', '\n')
		e.lastSecond = second
	}
	e.header.bytes, e.header.records = int64(len(commands)), int64(e.commands.Count)
	fields := e.header.appendFields(e.buf)
	e.header.crc = checksum(fields[len(e.buf):], commands)
	e.buf = append(e.header.appendCRC(fields), commands...)
	e.commands.Reset() // each block begins with a SELECT, so that it can be read on its own
}

// timestampPrefix begins the annotation that Redis writes with aof-timestamp-enabled; Unix seconds follow it.
const timestampPrefix = "#TS:"
