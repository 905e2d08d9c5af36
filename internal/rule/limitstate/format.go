package limitstate

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/cellserver/cellserver/gcra"
)

// ErrWrongType is for a value that is not a sound state of the kind that a call needs. Its text is
// the error reply.
var ErrWrongType = errors.New("WRONGTYPE Operation against a key holding the wrong kind of value")

// A Kind is the algorithm that a state belongs to.
type Kind byte

// The kinds. None stands for any other string.
const (
	None    Kind = 0
	Sliding Kind = 'S'
	Log     Kind = 'L'
	Permits Kind = 'P'

	Assignments Kind = 'A'
	Ticket      Kind = 'T'
)

const (
	tag         = "\xce\x11"
	version     = 1
	headerBytes = len(tag) + 2
	timeBytes   = 8

	nanosPerMilli  = 1_000_000
	nanosPerSecond = 1_000_000_000
)

// A Change is what a call does to its key. The caller keeps one from call to call, so that the
// memory of Value is reused.
type Change struct {
	Write    gcra.Write
	Value    []byte // to store
	EndNanos int64  // from when on Value counts nothing, so that the key can expire
}

func (c *Change) begin(kind Kind) {
	c.Write, c.Value = gcra.Store, append(append(c.Value[:0], tag...), byte(kind), version)
}

// KindOf returns the kind of a sound state, and None for any other value.
func KindOf(value []byte) Kind {
	if len(value) < headerBytes {
		return None
	}
	kind, err := Kind(value[len(tag)]), ErrWrongType
	switch kind {
	case Sliding:
		_, err = decodeSliding(value)
	case Log:
		_, err = decodeLog(value)
	case Permits:
		_, err = decodePermits(value)
	case Assignments:
		_, err = DecodeAssignments(nil, value, Lasting)
	case Ticket:
		err = new(Record).Decode(value)
	}
	if err != nil {
		return None
	}
	return kind
}

// IsPermits reports whether KindOf returns Permits. For any other kind it reads only the header.
func IsPermits(value []byte) bool {
	return len(value) >= headerBytes && Kind(value[len(tag)]) == Permits && KindOf(value) == Permits
}

// PutBack returns a state as it would be if everything had happened that much earlier. The windows
// of a sliding counter stay aligned, so it moves by whole periods. Assignments, whose ends
// are dates that someone has chosen, and any other value are returned as they are.
func PutBack(value []byte, nanos int64) []byte {
	kind := KindOf(value)
	if kind == None || kind == Assignments || nanos <= 0 {
		return value
	}
	var c Change
	if kind == Sliding {
		s, _ := decodeSliding(value)
		s.end = max(s.period, s.end-nanos+min(s.end, nanos)%s.period)
		s.encode(&c)
		return c.Value
	}
	step := timeBytes
	if kind == Permits {
		step = permitBytes
	} else if kind == Ticket { // its other times are relative to the first
		step = len(value)
	}
	c.Value = append(c.Value, value...)
	for at := headerBytes; at < len(value); at += step {
		binary.LittleEndian.PutUint64(c.Value[at:], uint64(max(0, timeAt(value[at:])-nanos)))
	}
	return c.Value
}

// bodyOf returns what follows the header, if that is the kind's.
func bodyOf(value []byte, kind Kind) (body []byte, ok bool) {
	if len(value) < headerBytes || string(value[:len(tag)]) != tag ||
		Kind(value[len(tag)]) != kind || value[len(tag)+1] != version {
		return nil, false
	}
	return value[headerBytes:], true
}

// decodeList returns the body of a state made of 1 to most records, each led by a time, in order.
// A nil value is a missing key, and has no records.
func decodeList(value []byte, kind Kind, recordBytes, most int) ([]byte, error) {
	if value == nil {
		return nil, nil
	}
	body, ok := bodyOf(value, kind)
	if !ok || len(body) == 0 || len(body)%recordBytes != 0 || len(body) > most*recordBytes {
		return nil, ErrWrongType
	}
	previous := int64(0)
	for at := 0; at < len(body); at += recordBytes {
		t := timeAt(body[at:])
		if t < previous {
			return nil, ErrWrongType
		}
		previous = t
	}
	return body, nil
}

// split cuts a list of records into those with a time up to t and those with a later one.
func split(list []byte, recordBytes int, t int64) (upTo, after []byte) {
	low, high := 0, len(list)/recordBytes
	for low < high {
		if middle := (low + high) / 2; timeAt(list[middle*recordBytes:]) <= t {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return list[:low*recordBytes], list[low*recordBytes:]
}

func timeAt(b []byte) int64 { return int64(binary.LittleEndian.Uint64(b)) }

func appendTime(b []byte, t int64) []byte { return binary.LittleEndian.AppendUint64(b, uint64(t)) }

// add adds two numbers that are not negative, and stops at math.MaxInt64.
func add(a, b int64) int64 { return min(a, math.MaxInt64-b) + b }

func roundUp(nanos, unitNanos int64) int64 { return nanos/unitNanos + min(1, nanos%unitNanos) }
