package accesslog

import (
	"io"
	"strings"
	"testing"
)

// A run is a stream of one byte, again and again.
type run []byte

func runOf(b string, length int64) io.Reader {
	return io.LimitReader(run(strings.Repeat(b, MaxLineBytes)), length)
}

func (r run) Read(p []byte) (int, error) { return copy(p, r), nil }

func TestLongestSkippedLine(t *testing.T) {
	const endless = 1 << 62
	for _, c := range []struct {
		filler string
		bytes  int64 // of the second line, with its end
		want   error
	}{
		{"x", maxSkippedBytes, errLong},
		{"x", maxSkippedBytes + 1, errNoLineEnd},
		{"x", endless, errNoLineEnd},
		{"\x00", maxSkippedBytes, nil},
		{"\x00", maxSkippedBytes + 1, errNoLineEnd},
		{"\x00", endless, errNoLineEnd},
	} {
		// The first line shows that what was skipped of one line does not count for the next.
		in := io.MultiReader(runOf("x", 3*MaxLineBytes), strings.NewReader("\n"), runOf(c.filler, c.bytes-2), strings.NewReader("y\n"))
		lines, err := newLineReader(in, make([]byte, MaxLineBytes+1))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := lines.next(); err != errLong {
			t.Fatalf("the first line: got %v", err)
		}
		if _, err := lines.next(); err != c.want {
			t.Errorf("%d bytes of %q: got %v, want %v", c.bytes, c.filler, err, c.want)
		}
	}
}

func TestEndlessZerosAreNoLog(t *testing.T) {
	open := func() (io.ReadCloser, error) { return io.NopCloser(runOf("\x00", 1<<62)), nil }
	err := new(Log).Read([]Input{{Name: "f", Open: open}}, nil)
	if want := "f: line 1: found no line end within the maximum of 1 GiB"; err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}
