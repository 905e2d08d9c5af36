package plansync

import (
	"bufio"
	"errors"
	"io"
	"strings"
	"unicode"

	"github.com/cellserver/cellserver/internal/sys/textfile"
)

const saveAsUTF8 = `save it as "CSV UTF-8"`

// maxLineStartBytes is how much of a line is kept for a message, which trims and shortens it.
const maxLineStartBytes = 4096

// A source keeps the error that has ended a file.
type source struct {
	file io.Reader
	end  error
}

func (s *source) Read(p []byte) (n int, err error) {
	if s.end == nil {
		n, s.end = s.file.Read(p)
	}
	return n, s.end
}

// failure returns the error of a read that has failed, or nil.
func (s *source) failure() error {
	if s.end == io.EOF {
		return nil
	}
	return s.end
}

// A decoder reads a file's text, with LF for every line end and no byte order marks.
// Bytes of another encoding, such as Windows-1252, stay, since they do no harm in a column that is ignored.
// The text ends early at a fault, which finish returns.
type decoder struct {
	in    *bufio.Reader
	fault error

	line      int    // the number of the current line
	lineStart []byte // its first bytes
	zeroLine  int    // the line that has a zero byte, or 0
}

func newDecoder(file io.Reader) *decoder {
	d := &decoder{in: bufio.NewReader(textfile.NewReader(file)), line: 1}
	if start, _ := d.in.Peek(4); string(start) == "PK\x03\x04" || string(start) == "\xd0\xcf\x11\xe0" {
		d.fault = errors.New("this is a workbook or an archive: " + saveAsUTF8)
	}
	return d
}

// skip drops a text if it comes next.
func (d *decoder) skip(text string) bool {
	if next, _ := d.in.Peek(len(text)); string(next) != text {
		return false
	}
	d.in.Discard(len(text))
	return true
}

func (d *decoder) Read(p []byte) (int, error) {
	for n := range p {
		b, err := d.in.ReadByte()
		hasLineStart := err != nil || b == '\r' || b == '\n' || len(d.lineStart) == maxLineStartBytes
		if d.zeroLine != 0 && hasLineStart && d.fault == nil {
			d.fault = faultAt(d.zeroLine, "%s has a zero byte, so it is neither UTF-8 nor UTF-16 with a byte order mark: %s",
				quote(strings.TrimSpace(string(d.lineStart))), saveAsUTF8)
		}
		switch {
		case err != nil || d.fault != nil:
			return n, io.EOF
		case b == '\r' || b == '\n':
			if b == '\r' && !d.skip("\r\n") {
				d.skip("\n")
			}
			d.skip(textfile.BOM) // a file that was joined from several has a mark at the start of each
			b, d.line, d.lineStart = '\n', d.line+1, d.lineStart[:0]
		case len(d.lineStart) < maxLineStartBytes:
			d.lineStart = append(d.lineStart, b)
		}
		if b == 0 {
			d.zeroLine = d.line
		}
		p[n] = b
	}
	return len(p), nil
}

// maxBytesAfterFault is how far a file is read beyond a fault, in search of its cause in the encoding.
const maxBytesAfterFault = 4 << 20

// finish returns what is wrong with the encoding, up to the file's end or some way beyond a fault.
func (d *decoder) finish() error {
	io.CopyN(io.Discard, d, maxBytesAfterFault)
	return d.fault
}

// trim removes the padding of a cell, also where it cannot be seen.
func trim(cell string) string {
	return strings.TrimFunc(cell, func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) })
}
