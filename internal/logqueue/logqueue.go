package logqueue

import (
	"bytes"
	"context"
	"io"
	"sync"
)

// MaxBytes is how much may wait to be written: some thousands of lines.
const MaxBytes = 1 << 20

// A Writer is safe for concurrent use. It has a goroutine only while lines wait.
type Writer struct {
	out    io.Writer
	notice func(dropped int) []byte

	mu      sync.Mutex
	queue   []entry
	bytes   int           // of the lines in queue, and of the one being written
	drained chan struct{} // closed when all is written; nil while nothing waits
}

// An entry is a line, or stands for lines that were dropped.
type entry struct {
	line    []byte
	dropped int
}

// New returns a Writer to out. notice returns the line that reports dropped lines.
func New(out io.Writer, notice func(dropped int) []byte) *Writer {
	return &Writer{out: out, notice: notice}
}

// Write takes one line. It never blocks and never fails.
func (w *Writer) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch last := len(w.queue) - 1; {
	case w.bytes+len(line) <= MaxBytes:
		w.queue, w.bytes = append(w.queue, entry{line: bytes.Clone(line)}), w.bytes+len(line)
	case last >= 0 && w.queue[last].dropped > 0:
		w.queue[last].dropped++
	default:
		w.queue = append(w.queue, entry{dropped: 1})
	}
	if w.drained == nil {
		w.drained = make(chan struct{})
		go w.drain()
	}
	return len(line), nil
}

func (w *Writer) drain() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.queue) > 0 {
		e := w.queue[0]
		w.queue[0], w.queue = entry{}, w.queue[1:]
		w.mu.Unlock()
		line := e.line
		if e.dropped > 0 {
			line = w.notice(e.dropped)
		}
		_, _ = w.out.Write(line) // there is nowhere to report a failure
		w.mu.Lock()
		w.bytes -= len(e.line)
	}
	close(w.drained)
	w.drained = nil
}

// Flush waits until no line is left to write, and reports false if ctx ends before that.
func (w *Writer) Flush(ctx context.Context) bool {
	w.mu.Lock()
	drained := w.drained
	w.mu.Unlock()
	if drained == nil {
		return true
	}
	select {
	case <-drained:
		return true
	case <-ctx.Done():
		return false
	}
}

// Idle reports whether no line is left to write.
func (w *Writer) Idle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.drained == nil
}
