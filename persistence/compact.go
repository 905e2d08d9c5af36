package persistence

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

// This file has the headers of a compact increment. The package comment describes the format.

const (
	compactMagic   = "CELLAOF"
	compactVersion = '1'

	fileHeaderBytes  = len(compactMagic) + 1 + 8 + 4
	blockHeaderBytes = 1 + 4 + 3 + 8 + 8
	blockMarker      = 0xce

	// blockBytes is the size from which a block is closed between two steps.
	blockBytes = 128 << 10
	// splitBlockBytes is the size at which a block is closed within a step, of which a crash can then
	// leave a part. A step of 256 KiB fits after the largest block and after SharedBytes of smaller steps.
	// Below maxBlockBytes, one more record fits: a key of MaxKeyBytes with a value of MaxStringBytes.
	splitBlockBytes = 512 << 10
	// maxBlockBytes is the longest block that a reader accepts.
	maxBlockBytes = 1 << 20
)

// A recordKind is the lower half of a record's first byte. Files store these numbers.
type recordKind byte

const (
	tatRecord recordKind = iota + 1
	stringRecord
	deleteRecord
	selectRecord
	flushRecord
	swapRecord
	scriptRecord
	offsetRecord
	revisionRecord

	kindBits = 4
)

// maxSharedBytes is the most that a key takes from either end of the key before it.
const maxSharedBytes = 255

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// errLaterVersion is for an increment that may be perfectly sound.
var errLaterVersion = errors.New("a later version of the format")

// A fileHeader begins a compact increment.
type fileHeader struct {
	clockNanos int64 // the store's clock when the file was created
	// seed is the header's checksum, with which those of the blocks begin. So neither a value that looks
	// like a block nor the remains of another file pass for one.
	seed uint32
}

func appendFileHeader(dst []byte, clockNanos int64) ([]byte, fileHeader) {
	start := len(dst)
	dst = append(append(dst, compactMagic...), compactVersion)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(clockNanos))
	h := fileHeader{clockNanos, crc32.Checksum(dst[start:], castagnoli)}
	return binary.LittleEndian.AppendUint32(dst, h.seed), h
}

// parseFileHeader reads the first bytes of a file. The error is errEnd if they are a part of a header.
func parseFileHeader(head []byte) (fileHeader, error) {
	const versionAt = len(compactMagic)
	switch n := min(len(head), versionAt); {
	case string(head[:n]) != compactMagic[:n]:
		return fileHeader{}, errors.New("it does not begin as an increment does")
	case len(head) > versionAt && head[versionAt] != compactVersion:
		return fileHeader{}, fmt.Errorf("%w, %q", errLaterVersion, head[versionAt])
	case len(head) < fileHeaderBytes:
		return fileHeader{}, errEnd
	}
	sound, h := appendFileHeader(nil, int64(binary.LittleEndian.Uint64(head[versionAt+1:])))
	if string(sound) != string(head[:fileHeaderBytes]) {
		return fileHeader{}, errors.New("its header's checksum is wrong")
	}
	return h, nil
}

// A blockHeader comes before the records of a block.
type blockHeader struct {
	bytes       int   // of the records
	clockNanos  int64 // the store's clock when it was written
	syncedBytes int64 // how much of the file was safe on disk before the block was written
}

// Offsets in a block's header.
const (
	checksumAt = 1
	coveredAt  = 5 // the checksum covers the block from here on
	clockAt    = 8
	syncedAt   = 16
)

// put fills in the header of a block that is complete otherwise.
func (h blockHeader) put(block []byte, seed uint32) {
	block[0] = blockMarker
	binary.LittleEndian.PutUint32(block[coveredAt:], uint32(h.bytes)) // whose last byte the clock replaces
	binary.LittleEndian.PutUint64(block[clockAt:], uint64(h.clockNanos))
	binary.LittleEndian.PutUint64(block[syncedAt:], uint64(h.syncedBytes))
	binary.LittleEndian.PutUint32(block[checksumAt:], crc32.Update(seed, castagnoli, block[coveredAt:]))
}

var (
	errNoBlock       = errors.New("no block where one should begin")
	errBlockTooLong  = fmt.Errorf("a block of more than %d bytes", maxBlockBytes)
	errBlockChecksum = errors.New("a block's checksum is wrong")
)

// parseBlockHeader reads the first blockHeaderBytes of a block.
func parseBlockHeader(block []byte) (blockHeader, error) {
	h := blockHeader{
		bytes:       int(binary.LittleEndian.Uint32(block[coveredAt:]) % (1 << 24)),
		clockNanos:  int64(binary.LittleEndian.Uint64(block[clockAt:])),
		syncedBytes: int64(binary.LittleEndian.Uint64(block[syncedAt:])),
	}
	switch {
	case block[0] != blockMarker:
		return h, errNoBlock
	case h.bytes > maxBlockBytes:
		return h, errBlockTooLong
	}
	return h, nil
}

// isSound verifies the checksum of a whole block.
func isSound(block []byte, seed uint32) bool {
	return crc32.Update(seed, castagnoli, block[coveredAt:]) == binary.LittleEndian.Uint32(block[checksumAt:])
}
