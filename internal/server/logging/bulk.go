package logging

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"runtime"
	"strings"
	"time"
)

const (
	// bulkBytes is what a pipe takes in one piece, so that no other writer gets into the middle of a line.
	bulkBytes = 4096
	// bulkDrainTime is how long a slow reader is expected to need for what a Bulk has left in its pipe.
	bulkDrainTime = time.Minute
	// slowWrite is far more than a write takes that does not have to wait for its reader.
	slowWrite = 20 * time.Millisecond
)

// A Record is a line with fields that programs can read.
type Record struct {
	Message string
	Fields  []slog.Attr
}

// withFields returns the text for the formats that have no fields of their own. All strings are quoted.
func withFields(message string, fields []slog.Attr) string {
	var text strings.Builder
	text.WriteString(message)
	for _, field := range fields {
		if field.Value.Kind() == slog.KindString {
			fmt.Fprintf(&text, " %s=%q", field.Key, field.Value)
		} else {
			fmt.Fprintf(&text, " %s=%s", field.Key, field.Value)
		}
	}
	return text.String()
}

// A Bulk writes many notices that a directive has asked for, whatever the level. It waits for the output
// without a timeout, and queues only a few lines at a time, so it displaces none, and drops none before
// EndBulks. Other lines do not wait meanwhile. A Logger has one Bulk at a time.
type Bulk struct {
	log     *Logger
	system  systemLog
	pending []byte
	lines   int // in pending
	wasSlow bool
}

// ExpectBulk announces the lines of a Bulk, so that EndBulks can count them even if it has not begun.
func (l *Logger) ExpectBulk(lines int) {
	l.bulkMu.Lock()
	defer l.bulkMu.Unlock()
	l.bulkLines += lines
}

// NewBulk returns a Bulk, which must be closed.
func (l *Logger) NewBulk() *Bulk {
	l.noWaitUntil.Store(math.MaxInt64)
	if l.openSystem != nil && l.bulkSystem == nil {
		l.bulkSystem, _ = l.openSystem() // the next Bulk tries again
	}
	return &Bulk{log: l, system: l.bulkSystem}
}

// Write adds a line.
func (b *Bulk) Write(r Record) {
	line := logLine(b.log.form, b.log.slave.Load(), time.Now(), logNotice, r.Message, r.Fields...)
	if len(b.pending)+len(line) > bulkBytes {
		b.flush()
	}
	b.pending = append(b.pending, line...)
	b.lines++
	if b.system != nil {
		b.system(logNotice, withFields(r.Message, r.Fields))
	}
}

func (b *Bulk) flush() {
	began := time.Now()
	b.log.queue.Flush(context.Background()) // other lines may have filled the queue
	b.log.queueBulk(b.pending, b.lines)
	b.log.queue.Flush(context.Background())
	b.pending, b.lines, b.wasSlow = b.pending[:0], 0, b.wasSlow || time.Since(began) > slowWrite
	runtime.Gosched() // an event loop may be waiting for this processor
}

func (l *Logger) queueBulk(text []byte, lines int) {
	l.bulkMu.Lock()
	defer l.bulkMu.Unlock()
	if l.bulkEnded { // these lines are already reported as dropped
		return
	}
	_, _ = l.queue.Write(text)
	l.bulkLines -= lines
}

// Close returns when all lines are written.
func (b *Bulk) Close() {
	b.flush()
	if b.wasSlow {
		b.log.noWaitUntil.Store(time.Now().Add(bulkDrainTime).UnixNano())
	} else {
		b.log.noWaitUntil.Store(0)
	}
}

// EndBulks drops the expected lines that are not in the queue yet, and logs how many they are. A server
// calls it before its last lines.
func (l *Logger) EndBulks() {
	l.bulkMu.Lock()
	defer l.bulkMu.Unlock()
	l.queue.Drop(l.bulkLines)
	l.bulkLines, l.bulkEnded = 0, true
}
