package limitstate

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"slices"
	"testing"

	"github.com/cellserver/cellserver/gcra"
)

var sampleRecord = Record{
	AtNanos: noon,
	Triples: []Triple{{Caller: 1, Policy: []byte("api"), Estimate: 300}, {Caller: 2, Policy: []byte{}, Estimate: 1}},
	Holds:   []Hold{{Triple: 1, Counter: []byte("5/1m"), Took: 1, LastsNanos: 12e9}},
	Places:  [][]byte{[]byte("cl:{a}")},
	Slots:   []int{maxSlot},
}

// TestRecordFormat pins the stored bytes, which every later release must read.
func TestRecordFormat(t *testing.T) {
	want := "ce115401" + hex.EncodeToString(appendTime(nil, noon)) +
		"02" + "0100000000000000" + "03617069" + "ac02" + "0200000000000000" + "00" + "01" +
		"01" + "01" + "04352f316d" + "01" + "80f085da2c" +
		"01" + "06636c3a7b617d" +
		"01" + "ff7f"
	value := sampleRecord.Append(nil)
	if got := hex.EncodeToString(value); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	var r Record
	if err := r.Decode(value); err != nil || !reflect.DeepEqual(r, sampleRecord) {
		t.Errorf("read back as %+v, %v", r, err)
	}
	for n := range value {
		if KindOf(value[:n]) != None {
			t.Errorf("the first %d bytes are taken for a record", n)
		}
	}
	if err := r.Decode(PutBack(value, 7)); err != nil || r.AtNanos != noon-7 || !reflect.DeepEqual(r.Holds, sampleRecord.Holds) {
		t.Errorf("put back, it is %+v, %v", r, err)
	}
}

// FuzzRecord reads any bytes, as a client's SET can store them. What is accepted is stored again with the
// same meaning, and never gives back more than it took.
func FuzzRecord(f *testing.F) {
	f.Add(sampleRecord.Append(nil), noon)
	f.Fuzz(func(t *testing.T, value []byte, now int64) {
		var r, again Record
		if len(AppendCallers(nil, value)) > MaxRecordItems || TimeOfRecord(value) < 0 {
			t.Fatal("the callers or the time are out of range")
		}
		err := r.Decode(value)
		if (err == nil) != (KindOf(value) == Ticket) {
			t.Fatalf("%v for a value of the kind %q", err, KindOf(value))
		}
		if err != nil {
			return
		}
		stored := r.Append(nil)
		if err := again.Decode(stored); err != nil || !bytes.Equal(again.Append(nil), stored) || len(stored) > len(value) {
			t.Fatalf("%+v is stored as %x: %v", r, stored, err)
		}
		for _, h := range r.Holds {
			if !slices.Contains(AppendCallers(nil, value), r.Triples[h.Triple].Caller) || TimeOfRecord(value) != r.AtNanos {
				t.Fatalf("the caller of %+v is not found", h)
			}
			for _, limit := range []*gcra.Limit{{Count: 7, Period: 60}, limitOf(gcra.Fixed, 7, 1000), limitOf(gcra.Log, 7, 1000)} {
				if n := h.Refundable(limit, r.AtNanos, max(0, now)); n < 0 || n > h.Took {
					t.Fatalf("%+v gives back %d under %+v", h, n, limit)
				}
			}
		}
	})
}
