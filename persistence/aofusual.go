package persistence

import (
	"encoding/binary"
	"slices"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/eviction"
)

// This file reads the record that nearly all of a log consists of, without the general parser.

// usualSetHead is what comes before the length of the key.
const usualSetHead = "*5\r\n$3\r\nSET\r\n$"

// usualKey returns the key of a SET with five words, if its length has up to three digits, and what
// follows it. It also makes sure that there are enough bytes for a usualTAT.
func usualKey(in []byte) (key, rest []byte, ok bool) {
	if len(in) < len(usualSetHead)+len(usualTAT) || string(in[:len(usualSetHead)]) != usualSetHead {
		return nil, nil, false
	}
	in = in[len(usualSetHead):]
	length, digits := 0, 0
	for ; digits < 3 && in[digits]-'0' <= 9; digits++ {
		length = 10*length + int(in[digits]-'0')
	}
	start, end := digits+2, digits+2+length
	if digits == 0 || in[0] == '0' || len(in) < end+2+len(usualTAT) ||
		string(in[digits:start]) != "\r\n" || string(in[end:end+2]) != "\r\n" {
		return nil, nil, false
	}
	return in[start:end], in[end+2:], true
}

// parseUsualTAT reads what Commands.Set writes after a key, and accepts nothing else.
func parseUsualTAT(in *[len(usualTAT)]byte) (tatNanos int64, level eviction.Level, ok bool) {
	const tatEnd, optionAt, expiryEnd = tatAt + 19, pxatAt - len("PXAT\r\n$13\r\n"), pxatAt + millisDigits
	if string(in[:tatAt]) != "$19\r\n" || string(in[tatEnd:optionAt]) != "\r\n$4\r\n" ||
		string(in[optionAt+4:pxatAt]) != "\r\n$13\r\n" || string(in[expiryEnd:]) != "\r\n" {
		return 0, 0, false
	}
	const threeZeros = 0x303030
	high, highOK := parseEightDigits(binary.LittleEndian.Uint64(in[pxatAt:])<<24 | threeZeros)
	low, lowOK := parseEightDigits(binary.LittleEndian.Uint64(in[expiryEnd-8:]))
	tatNanos, ok = parseTAT(in[tatAt:tatEnd])
	spelling := slices.Index(pxatOfLevel[:], [4]byte(in[optionAt:]))
	ok = ok && highOK && lowOK && spelling >= 0 && gcra.IsTAT(tatNanos) && high*1e8+low == ExpiryMillis(tatNanos)
	return tatNanos, eviction.Level(spelling), ok
}

// A TATRecord is a log's SET of a TAT that has not passed.
type TATRecord struct {
	DB       int
	Key      []byte
	TATNanos int64
	Level    eviction.Level
}

// A batchSink is a Sink that stores many TATs faster at once than one by one.
type batchSink interface {
	// StoreTATs is SetLevel and Store for each entry in turn.
	StoreTATs(entries []TATRecord)
}

// usualSets reads the next commands of a block that ends at buf[end], as long as they store TATs. After
// storeCollected, the result is the same as that of command.
func (r *aofReader) usualSets(end int) {
	a := r.applier
	if _, ok := a.Sink.(batchSink); !ok || a.InTransaction() || !a.exists(a.db) || a.HasWaitingStrings() {
		return
	}
	for {
		key, rest, ok := usualKey(r.buf[r.pos:end])
		if !ok {
			return
		}
		tatNanos, level, ok := parseUsualTAT((*[len(usualTAT)]byte)(rest))
		if !ok || tatNanos <= r.options.NowNanos {
			return
		}
		r.pos = end - len(rest) + len(usualTAT)
		r.loaded.Records++
		r.loaded.Entries++
		a.Shadow.forget(a.db, key)
		e := &r.tats[r.collected]
		e.DB, e.Key, e.TATNanos, e.Level = a.db, key, tatNanos, level
		r.collected++
		if r.collected == len(r.tats) {
			r.storeCollected()
		}
	}
}

// storeCollected must come before any other use of the sink, and before a change of buf, which has the keys.
func (r *aofReader) storeCollected() {
	if r.collected > 0 {
		r.applier.Sink.(batchSink).StoreTATs(r.tats[:r.collected])
		r.collected = 0
	}
}
