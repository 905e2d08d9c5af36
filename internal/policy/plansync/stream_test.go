package plansync

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

func TestRecordsAcrossBlocks(t *testing.T) {
	const overhead = 6 // the number, the count and two lengths
	var l recordList
	var want [][]string
	for i, size := range []int{0, blockBytes - overhead, 1, blockBytes - overhead + 1, 0, 3 * blockBytes, 200} {
		want = append(want, []string{strings.Repeat("x", size), ""})
		if r := l.at(l.add(int64(i), want[i]...)); r.number != int64(i) || !slices.Equal(r.fields, want[i]) {
			t.Errorf("record %d differs", i)
		}
	}
	if !slices.EqualFunc(slices.Collect(l.drain()), want, func(r record, fields []string) bool { return slices.Equal(r.fields, fields) }) {
		t.Error("the drained records differ")
	}
}

func TestDecodingAcrossReads(t *testing.T) {
	text, want := strings.Repeat("\ufeffa😀\r\r\nü\r\nb\r\r", 2000), strings.Repeat("a😀\nü\nb\n\n", 2000)
	for i, content := range []string{text, inUTF16(binary.LittleEndian, text), inUTF16(binary.BigEndian, text)} {
		d := newDecoder(iotest.OneByteReader(strings.NewReader(content)))
		if err := errors.Join(iotest.TestReader(d, []byte(want)), d.finish()); err != nil {
			t.Errorf("encoding %d: %.200v", i, err)
		}
	}
}

func TestFailedReadIsNoEndOfFile(t *testing.T) {
	file := io.MultiReader(strings.NewReader(plain), iotest.ErrReader(io.ErrClosedPipe))
	if err := (Sync{}).Run(file); err != io.ErrClosedPipe {
		t.Errorf("got %v", err)
	}
}

func TestLateFaultOfEncodingComesFirst(t *testing.T) {
	_, err := read("id,plan\na\"b,pro\n" + strings.Repeat("c,pro\n", 20_000) + "d\x00")
	if err == nil || !strings.Contains(err.Error(), `line 20003: "d\x00" has a zero byte`) {
		t.Errorf("got %v", err)
	}
}
