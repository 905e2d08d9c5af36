package persistence

import (
	"hash/crc64"
	"testing"
)

func TestCRCAgreesWithTheStandardLibrary(t *testing.T) {
	table, data := crc64.MakeTable(0x95ac9329ac4bc9b5), []byte{}
	for i := range uint64(300) {
		if got, want := updateCRC(i, data), ^crc64.Update(^i, table, data); got != want {
			t.Fatalf("%d bytes: %x, want %x", i, got, want)
		}
		data = append(data, byte(i*37))
	}
}
