package logqueue

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestStalledReader(t *testing.T) {
	reader, pipe := io.Pipe()
	w := New(pipe, func(dropped int) []byte { return fmt.Appendln(nil, "dropped", dropped) })
	const lineBytes = 1024
	var want strings.Builder
	line := make([]byte, 0, lineBytes) // reused, as slog reuses its buffer
	for i := range MaxBytes/lineBytes + 7 {
		line = fmt.Appendf(line[:0], "%*d\n", lineBytes-1, i)
		if n, err := w.Write(line); n != lineBytes || err != nil {
			t.Fatal(n, err)
		}
		if i < MaxBytes/lineBytes {
			want.Write(line)
		}
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if w.Flush(ended) {
		t.Error("Flush says that all is written")
	}

	go func() {
		w.Flush(t.Context())
		io.WriteString(w, "later\n")
		w.Flush(t.Context())
		pipe.Close()
	}()
	want.WriteString("dropped 7\nlater\n")
	if got, _ := io.ReadAll(reader); string(got) != want.String() {
		t.Errorf("got %d bytes that end with %q, want %d", len(got), got[max(0, len(got)-40):], want.Len())
	}
}
