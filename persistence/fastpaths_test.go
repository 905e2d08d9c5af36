package persistence

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/resp"
)

// An orderSink lists what it is told to store, and counts the keys that it was not told beforehand.
type orderSink struct {
	Sink
	told       []string
	preloaded  []string
	unexpected int
}

func newOrderSink() *orderSink {
	return &orderSink{Sink: Discard(func([]byte) bool { return true })}
}

func (s *orderSink) Store(db int, key []byte, tatNanos int64) {
	s.told = append(s.told, fmt.Sprint(db, string(key), tatNanos))
	if !slices.Contains(s.preloaded, string(key)) {
		s.unexpected++
	}
}

func (s *orderSink) StoreString(db int, key, value []byte, expiryMillis int64) {
	s.told = append(s.told, fmt.Sprint(db, string(key), string(value), expiryMillis))
}

func (s *orderSink) Preload(_ int, keys [][]byte) {
	s.preloaded = s.preloaded[:0]
	for _, key := range keys {
		s.preloaded = append(s.preloaded, string(key))
	}
}

// Read byte by byte, no entry is ever whole in the buffer, so each takes the general way.
func TestUsualEntriesAreReadLikeOthers(t *testing.T) {
	var entries []byte
	for _, n := range []int{0, 1, 63, 64, 255, 256, 1<<14 - 1, 1 << 14} {
		long := []byte(strings.Repeat("x", n))
		entries = AppendEntry(entries, long, later, eviction.Unknown)
		entries = AppendEntry(entries, long, now-second, eviction.Unknown)
		entries = AppendStringEntry(entries, []byte("12"), long, later/1e6, eviction.Unknown)
		entries = AppendStringEntry(entries, long, []byte("12"), later/1e6, eviction.Unknown)
		entries = append(entries, opExpireSeconds, 1, 0, 0, 0) // the entry's own expiry replaces it
		entries = AppendStringEntry(entries, []byte("k"), long, later/1e6, eviction.Unknown)
		entries = AppendStringEntry(entries, long, nil, NoExpiry, eviction.Unknown)
	}
	file, options := rdbFile(9, entries), RDBOptions{NowNanos: now, Databases: 16}
	for _, length := range []int{len(file), len(file) - 100, 40} {
		fast, general := newOrderSink(), newOrderSink()
		found, _, err := ReadRDB(bytes.NewReader(file[:length]), options, fast)
		want, _, wantErr := ReadRDB(iotest.OneByteReader(bytes.NewReader(file[:length])), options, general)
		if (err == nil) != (length == len(file)) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
			t.Errorf("%d bytes: %v, want %v", length, err, wantErr)
		}
		if !slices.Equal(fast.told, general.told) || !reflect.DeepEqual(found, want) {
			t.Errorf("%d bytes: found %+v, want %+v", length, found, want)
		}
	}
}

// eachChange visits the text with every value of each of its bytes.
func eachChange(text string, visit func([]byte)) {
	for i := range len(text) {
		changed := []byte(text)
		for c := range 256 {
			changed[i] = byte(c)
			visit(changed)
		}
	}
}

func TestParseTATAgreesWithParseRedisInt(t *testing.T) {
	for _, text := range []string{"1234567890123456789", "1000000000000000000", "8999999999999999999", "9223372036854775807", "19"} {
		eachChange(text, func(value []byte) {
			got, ok := parseTAT(value)
			if want, wantOK := resp.ParseRedisInt(value); got != want || ok != wantOK {
				t.Errorf("%q is %d, %t; want %d, %t", value, got, ok, want, wantOK)
			}
		})
	}
}

func TestBlockHeaderHasOneSpelling(t *testing.T) {
	const line = "#cellserver bytes=117 records=1 clock=1900000000000000000 synced=4096 crc=0123abcd\r\n"
	accepted := 0
	check := func(line []byte) {
		if h, ok := parseTextHeader(line); ok {
			if accepted++; fmt.Sprintf(textHeaderFormat+"%08x\r\n", h.bytes, h.records, h.clockNanos, h.syncedBytes, h.crc) != string(line) {
				t.Errorf("%q is taken for %+v", line, h)
			}
		}
	}
	eachChange(line, check)
	for i := range len(line) {
		check([]byte(line[:i]))
		check([]byte(line[:i] + line[i+1:]))
		check([]byte(line[:i+1] + line[i:]))
	}
	if accepted < len(line) {
		t.Errorf("only %d lines are accepted", accepted)
	}
}

// The keys of a log are preloaded, and a key that looks like commands misleads nothing else.
func TestLogPreloadsItsKeys(t *testing.T) {
	const keys = 1000
	at := onDisk(vfs.OS{})
	at.Dir = t.TempDir()
	s := openShop(t, at, Settings{Policy: No})
	must(t, s.rewrite())
	for i := range keys {
		key := fmt.Sprint([]string{"k", "SET\r\n$-1\r\n", "SET\r\n$99999999\r\n", "SET\r\n$"}[i%4], i)
		s.shards[0].Set(0, uint64(i), []byte(key), later)
	}
	s.shards[0].Append()
	must(t, s.log.Close())
	sink := newOrderSink()
	_, err := LoadLog(at, loadOptions, sink)
	if err != nil || len(sink.told) != keys || sink.unexpected > 0 {
		t.Errorf("%d keys, of which %d were not preloaded: %v", len(sink.told), sink.unexpected, err)
	}
}
