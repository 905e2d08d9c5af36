package persistence

import (
	"bytes"
	"hash/crc64"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/sys/vfs"
)

func TestUsualSetHasOneSpelling(t *testing.T) {
	encode := func(key []byte, tatNanos int64, level eviction.Level) []byte {
		c := Commands{Level: level}
		c.Set(0, key, tatNanos)
		return c.Bytes
	}
	accepts := func(in []byte) bool {
		key, rest, ok := usualKey(in)
		if !ok {
			return false
		}
		tatNanos, level, ok := parseUsualTAT((*[len(usualTAT)]byte)(rest))
		if ok && !bytes.Equal(encode(key, tatNanos, level), in) {
			t.Errorf("%q is taken for %q, %d, level %d", in, key, tatNanos, level)
		}
		return ok
	}
	for level, length := range [levels]int{1, 16, 100, 999, 2, 17, 99, 998} {
		record := encode([]byte(strings.Repeat("k", length)), later+int64(level), eviction.Level(level))
		if !accepts(record) {
			t.Errorf("%q is not usual", record)
		}
		eachChange(string(record), func(in []byte) { accepts(in) })
		for n := range record {
			accepts(record[:n:n])
		}
	}
}

func TestCRCAgreesWithTheStandardLibrary(t *testing.T) {
	table, data := crc64.MakeTable(0x95ac9329ac4bc9b5), []byte{}
	for i := range uint64(300) {
		if got, want := updateCRC(i, data), ^crc64.Update(^i, table, data); got != want {
			t.Fatalf("%d bytes: %x, want %x", i, got, want)
		}
		data = append(data, byte(i*37))
	}
}

// Garbage from each write would have the collector stop a busy server every few seconds.
func TestWriteAllocatesNothing(t *testing.T) {
	at := onDisk(vfs.OS{})
	at.Dir = t.TempDir()
	s, key := openShop(t, at, Settings{Policy: No}), []byte("key")
	ofStatus := testing.AllocsPerRun(100, func() { _ = s.log.disk.intact() }) // some outside Linux
	got := testing.AllocsPerRun(100, func() {
		s.shards[0].Set(0, 1, key, later)
		s.shards[0].Append()
		s.log.Flush()
	})
	if got > ofStatus {
		t.Errorf("%v allocations, want %v", got, ofStatus)
	}
	must(t, s.log.Close())
}
