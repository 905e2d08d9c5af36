package limitstate

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/cellserver/cellserver/gcra"
)

// A Record is what an open ticket has taken from the callers of one hash slot. Package policycmd gives
// the texts their meaning.
type Record struct {
	AtNanos int64 // when the reservation passed
	Triples []Triple
	Holds   []Hold
	Places  [][]byte // the keys of the permits that it has taken
	Slots   []int    // of the ticket's other records; only in that of its first caller
}

// A Triple is one caller, limit and quantity of a reservation.
type Triple struct {
	Caller   uint64 // XXH64 of the name
	Policy   []byte // empty for a rule
	Estimate int64
}

// A Hold is what a triple has taken from one counter.
type Hold struct {
	Triple     int    // index in Triples
	Counter    []byte // names the counter, given the triple
	Took       int64  // the estimate, or less if the limit never refuses or a Move has dropped some
	LastsNanos int64  // from AtNanos until the tokens no longer count; 0 for a fixed window, unless they or its end have moved
}

// Bounds on a Record's lists and texts.
const (
	MaxRecordItems = 64 // the limits of one call
	maxRecordText  = 1 << 10
	maxSlot        = 1<<14 - 1
)

// Clear empties the record, and keeps its memory.
func (r *Record) Clear() {
	r.Triples, r.Holds, r.Places, r.Slots = r.Triples[:0], r.Holds[:0], r.Places[:0], r.Slots[:0]
}

// Append appends the record as a value.
func (r *Record) Append(b []byte) []byte {
	b = appendTime(append(append(b, tag...), byte(Ticket), version), r.AtNanos)
	b = appendNumber(b, len(r.Triples))
	for i := range r.Triples {
		t := &r.Triples[i]
		b = appendNumber(appendText(binary.LittleEndian.AppendUint64(b, t.Caller), t.Policy), t.Estimate)
	}
	b = appendNumber(b, len(r.Holds))
	for i := range r.Holds {
		h := &r.Holds[i]
		b = appendText(appendNumber(b, h.Triple), h.Counter)
		b = appendNumber(appendNumber(b, h.Took), h.LastsNanos)
	}
	b = appendNumber(b, len(r.Places))
	for _, key := range r.Places {
		b = appendText(b, key)
	}
	b = appendNumber(b, len(r.Slots))
	for _, slot := range r.Slots {
		b = appendNumber(b, slot)
	}
	return b
}

func appendNumber[T int | int64](b []byte, n T) []byte { return binary.AppendUvarint(b, uint64(n)) }

func appendText(b, text []byte) []byte { return append(appendNumber(b, len(text)), text...) }

// Decode replaces the record by the one in a value, into which its texts then point.
func (r *Record) Decode(value []byte) error {
	r.Clear()
	body, ok := bodyOf(value, Ticket)
	in := reader{rest: body, failed: !ok}
	r.AtNanos = int64(in.word())
	for range in.number(MaxRecordItems) {
		r.Triples = append(r.Triples, Triple{Caller: in.word(), Policy: in.text(), Estimate: in.number(math.MaxInt64)})
	}
	for range in.number(MaxRecordItems) {
		r.Holds = append(r.Holds, Hold{
			Triple: int(in.number(int64(len(r.Triples)) - 1)), Counter: in.text(),
			Took: in.number(math.MaxInt64), LastsNanos: in.number(math.MaxInt64),
		})
	}
	for range in.number(MaxRecordItems) {
		r.Places = append(r.Places, in.text())
	}
	for range in.number(MaxRecordItems) {
		r.Slots = append(r.Slots, int(in.number(maxSlot)))
	}
	if in.failed || len(in.rest) > 0 || len(r.Triples) == 0 || r.AtNanos < 0 {
		r.Clear()
		return ErrWrongType
	}
	return nil
}

// IsRecord reports whether a value has the header of a Record.
func IsRecord(value []byte) bool {
	_, ok := bodyOf(value, Ticket)
	return ok
}

// TimeOfRecord returns the AtNanos of a record, or 0 for another value. It checks no more than it reads.
func TimeOfRecord(value []byte) int64 {
	body, _ := bodyOf(value, Ticket)
	in := reader{rest: body}
	return max(0, int64(in.word()))
}

// HeadOfRecord is TimeOfRecord, and also returns the policy of the first triple.
func HeadOfRecord(value []byte) (atNanos int64, policy []byte) {
	body, _ := bodyOf(value, Ticket)
	in := reader{rest: body}
	atNanos = max(0, int64(in.word()))
	in.number(MaxRecordItems)
	in.word()
	return atNanos, in.text()
}

// AppendCallers appends the callers of a record that the list lacks. It checks no more than it reads.
func AppendCallers(callers []uint64, value []byte) []uint64 {
	body, _ := bodyOf(value, Ticket)
	in := reader{rest: body}
	in.word()
	for i := range in.number(MaxRecordItems) {
		if i > 0 { // the rest of the previous triple
			in.text()
			in.number(math.MaxInt64)
		}
		if caller := in.word(); !slices.Contains(callers, caller) {
			callers = append(callers, caller)
		}
	}
	return callers
}

// A reader takes the fields of a value in turn. One that is not sound reads as 0, and sets failed.
type reader struct {
	rest   []byte
	failed bool
}

func (in *reader) word() uint64 {
	if len(in.rest) < 8 {
		in.failed = true
		return 0
	}
	word := binary.LittleEndian.Uint64(in.rest)
	in.rest = in.rest[8:]
	return word
}

func (in *reader) number(most int64) int64 {
	if rest := in.rest; len(rest) > 0 && int64(rest[0]) <= min(most, 0x7f) { // most numbers have one byte
		in.rest = rest[1:]
		return int64(rest[0])
	}
	n, size := binary.Uvarint(in.rest)
	if size <= 0 || most < 0 || n > uint64(most) {
		in.failed = true
		return 0
	}
	in.rest = in.rest[size:]
	return int64(n)
}

func (in *reader) text() []byte {
	n := in.number(maxRecordText)
	if n > int64(len(in.rest)) {
		in.failed = true
		return nil
	}
	text := in.rest[:n:n]
	in.rest = in.rest[n:]
	return text
}

// Refundable returns how many of a hold's tokens a limit can still give back, if they were taken at
// that time. A window, sliding counter or log gives back all while they count, and then none. A bucket
// regains tokens in the order in which they were taken, and gives back those that it has not regained.
func (h *Hold) Refundable(limit *gcra.Limit, at, now int64) int64 {
	left := add(at, h.LastsNanos) - now
	switch {
	case limit.Window && limit.Kind == gcra.Fixed && h.LastsNanos == 0:
		if !InOneWindow(limit, at, now) {
			return 0
		}
	case left <= 0:
		return 0
	case !limit.Window:
		return min(h.Took, roundUp(left, max(1, limit.Period*unitNanos(limit)/limit.Count)))
	}
	return h.Took
}
