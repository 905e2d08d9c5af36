package persistence

import (
	"encoding/binary"
	"hash/crc64"
)

// crcTables are for the Jones polynomial, 0xad93d23594c935a9, which Redis uses for the checksums of RDB files and DUMP
// payloads. Go expects its bits in reverse order. Table n is for a byte that n others follow. Package crc64 would
// compute them again in each call.
var crcTables = func() (tables [8]crc64.Table) {
	tables[0] = *crc64.MakeTable(0x95ac9329ac4bc9b5)
	for n := 1; n < len(tables); n++ {
		for b, crc := range &tables[n-1] {
			tables[n][b] = tables[0][byte(crc)] ^ crc>>8
		}
	}
	return tables
}()

// updateCRC extends the checksum crc by p. The checksum of no data is 0. Go inverts the value before and after, and Redis does
// not, so the inversions are undone here.
func updateCRC(crc uint64, p []byte) uint64 {
	t := &crcTables
	for ; len(p) >= 8; p = p[8:] {
		word := crc ^ binary.LittleEndian.Uint64(p)
		crc = t[7][byte(word)] ^ t[6][byte(word>>8)] ^ t[5][byte(word>>16)] ^ t[4][byte(word>>24)] ^
			t[3][byte(word>>32)] ^ t[2][byte(word>>40)] ^ t[1][byte(word>>48)] ^ t[0][word>>56]
	}
	return ^crc64.Update(^crc, &t[0], p)
}
