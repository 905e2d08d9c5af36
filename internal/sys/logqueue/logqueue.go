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
	missing int           // lines that out has neither taken nor been told of in a notice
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

// Write takes one or more whole lines. It never blocks and never fails.
func (w *Writer) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.missing += countLines(line)
	if w.bytes+len(line) <= MaxBytes {
		w.bytes += len(line)
		w.push(entry{line: bytes.Clone(line)})
	} else {
		w.queueNotice(countLines(line))
	}
	return len(line), nil
}

// Drop reports lines as dropped that the caller has given up before it wrote them.
func (w *Writer) Drop(lines int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.missing += lines
	w.queueNotice(lines)
}

func countLines(text []byte) int { return bytes.Count(text, []byte("\n")) }

// queueNotice adds dropped lines to the notice at the end of the queue. The caller holds mu.
func (w *Writer) queueNotice(dropped int) {
	if last := len(w.queue) - 1; last >= 0 && w.queue[last].dropped > 0 {
		w.queue[last].dropped += dropped
	} else if dropped > 0 {
		w.push(entry{dropped: dropped})
	}
}

// push appends an entry, and makes sure that a goroutine will write it. The caller holds mu.
func (w *Writer) push(e entry) {
	w.queue = append(w.queue, e)
	if w.drained == nil {
		w.drained = make(chan struct{})
		go w.drain()
	}
}

func (w *Writer) drain() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.queue) > 0 {
		e := w.queue[0]
		w.queue[0], w.queue = entry{}, w.queue[1:]
		w.mu.Unlock()
		written := w.write(e)
		w.mu.Lock()
		w.bytes -= len(e.line)
		w.missing -= written
	}
	close(w.drained)
	w.drained = nil
}

// write returns how many lines the output has taken or been told of. Finish reports the others.
func (w *Writer) write(e entry) (lines int) {
	if e.dropped == 0 {
		n, _ := w.out.Write(e.line)
		return countLines(e.line[:n])
	}
	if _, err := w.out.Write(w.notice(e.dropped)); err != nil {
		return 0
	}
	return e.dropped
}

// Flush waits until no line is left to write, and reports false if ctx ends before that.
func (w *Writer) Flush(ctx context.Context) bool { return flush(w, ctx.Done()) }

func flush[T any](w *Writer, giveUp <-chan T) bool {
	w.mu.Lock()
	drained := w.drained
	w.mu.Unlock()
	if drained == nil {
		return true
	}
	select {
	case <-drained:
		return true
	case <-giveUp:
		return false
	}
}

// Idle reports whether no line is left to write.
func (w *Writer) Idle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.drained == nil
}
