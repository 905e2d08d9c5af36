package logqueue

import (
	"fmt"
	"io"
	"time"
)

// reportTimeout is how long Finish waits for each output to take the count of dropped lines.
const reportTimeout = time.Second

// Finish is for the end of a program. It waits up to timeout for the lines in the queue, and then
// replaces the rest with a notice. Lines that the output has neither taken nor been told of are counted
// on spare, after the program's name. Finish returns even if both outputs block for ever. The caller
// passes time.After as after, since this package has no clock.
func (w *Writer) Finish(after func(time.Duration) <-chan time.Time, timeout time.Duration, spare io.Writer, program string) {
	if !flush(w, after(timeout)) {
		w.dropWaiting()
		flush(w, after(reportTimeout))
	}
	w.mu.Lock()
	w.discard() // the notice, so that no line is counted on both outputs
	missing := w.missing
	w.mu.Unlock()
	if missing == 0 {
		return
	}
	last := New(spare, w.notice) // spare may be the same blocked pipe
	_, _ = fmt.Fprintf(last, "%s: dropped %d lines of the log, since its output was too slow or failed\n", program, missing)
	flush(last, after(reportTimeout))
}

// dropWaiting replaces all that waits with one notice. The write in progress goes on.
func (w *Writer) dropWaiting() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queueNotice(w.discard())
}

// discard empties the queue, and returns how many lines it stood for. The caller holds mu.
func (w *Writer) discard() (lines int) {
	for _, e := range w.queue {
		lines += e.dropped + countLines(e.line)
		w.bytes -= len(e.line)
	}
	w.queue = nil
	return lines
}
