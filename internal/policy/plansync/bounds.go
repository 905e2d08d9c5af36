package plansync

import (
	"bytes"
	"fmt"
	"io"
)

const (
	// maxRowBytes is the longest row, with its line end and any empty lines before it. It has room for a
	// hundred of the largest cells that a spreadsheet allows.
	maxRowBytes = 4 << 20
	// maxRows and maxUsedBytes end a stream that has no end. A sync of so much takes a few gigabytes.
	// maxUsedBytes counts only the cells that the sync uses, since it keeps no others.
	maxRows, maxUsedBytes = 20_000_000, 1 << 30
)

// checkFileSize fails if the rows up to a line exceed the bounds of a file.
func (g *guard) checkFileSize(line int) error {
	switch {
	case g.file.rows > g.maxFile.rows:
		return faultAt(line, "the file has more than the maximum of %d rows: split it", g.maxFile.rows)
	case g.file.bytes > g.maxFile.bytes:
		return faultAt(line, "the columns in use have more than the maximum of %d MiB: split the file", mebibytes(g.maxFile.bytes))
	}
	return nil
}

// A rowLimiter is a reader that fails before one row outgrows maxRowBytes or the memory, as it may
// after an unclosed quote or in a file without line ends.
type rowLimiter struct {
	text       io.Reader
	guard      *guard
	separators string

	offset   int64 // of the next byte of text
	lastLine int   // of the row before
	rowStart int64 // the offset after that row
	cells    int64 // read since that row
}

// restartAfter begins to count anew, for a text that begins after a line.
func (l *rowLimiter) restartAfter(line int) {
	l.offset = 0
	l.startRowAfter(line, 0)
}

func (l *rowLimiter) startRowAfter(line int, offset int64) {
	l.lastLine, l.rowStart, l.cells = line, offset, 0
}

// Read relies on a buffered reader to ask for more only when it has no line end left.
func (l *rowLimiter) Read(p []byte) (int, error) {
	length := l.offset - l.rowStart
	if length >= maxRowBytes {
		return 0, fmt.Errorf("a row at or after line %d is longer than the maximum of %d MiB: look for an unclosed quote",
			l.lastLine+1, maxRowBytes>>20)
	}
	need := length*copiesOfRow + l.cells*cellBytes
	if length > longRowBytes && need+l.guard.keptBytes > l.guard.start.SpareBytes() {
		return 0, shortage{fmt.Errorf("a row at or after line %d needs more memory than the container can spare, at least %d MiB: "+
			"look for an unclosed quote, or run the sync in a larger container", l.lastLine+1, mebibytes(need))}
	}
	n, err := l.text.Read(p[:min(int64(len(p)), maxRowBytes-length)])
	l.offset += int64(n)
	for _, separator := range l.separators {
		l.cells += int64(bytes.Count(p[:n], []byte(string(separator))))
	}
	return n, err
}
