package storage

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

type countingWriter struct {
	bytes int
	err   error
}

func (w *countingWriter) Write(_ int, entries []byte) error {
	w.bytes += len(entries)
	return w.err
}

func TestPacer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var changes uint64
		out := &countingWriter{}
		p := &pacer{PieceWriter: out, changes: func() uint64 { return changes }}
		write := func(pieces, bytes int, changed uint64) time.Duration {
			began := time.Now()
			for range pieces {
				changes += changed
				if err := p.Write(0, make([]byte, bytes)); err != out.err {
					t.Fatalf("got %v, want %v", err, out.err)
				}
			}
			return time.Since(began)
		}
		if took := write(100, pacedBytes, 0); took != 0 {
			t.Errorf("a quiet server pauses for %v", took)
		}
		if took := write(100, pacedBytes/4, 1); took != 25*pause {
			t.Errorf("a busy server pauses for %v, want %v", took, 25*pause)
		}
		if took := write(100, 0, 1); took != 0 {
			t.Errorf("empty databases take %v", took)
		}
		if took := write(100, pacedBytes, 0); took != quietAfter {
			t.Errorf("the pauses go on for %v after the last change, want %v", took, quietAfter)
		}
		p.isUrgent = func() bool { return true }
		if took := write(100, pacedBytes, 1); took != 0 {
			t.Errorf("urgent work pauses for %v", took)
		}
		if out.bytes != 325*pacedBytes {
			t.Errorf("%d bytes were written", out.bytes)
		}
		out.err = errors.New("disk full")
		write(2, pacedBytes/2, 1)
	})
}
