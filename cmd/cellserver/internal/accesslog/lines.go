package accesslog

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"regexp"

	"github.com/cellserver/cellserver/internal/sys/textfile"
)

// MaxLineBytes is the longest line that is read, without its LF. Web servers allow 8 KiB for a header.
const MaxLineBytes = 64 << 10

// maxSkippedBytes is the longest line that is skipped, with its end and the NULs before it. An input with more is a
// device or a disk image, and may have no end.
const maxSkippedBytes = 1 << 30

var errNoLineEnd = fmt.Errorf("found no line end within the maximum of %d GiB: if this is a log with zero bytes in it, "+
	`pass it through tr -d '\0'`, maxSkippedBytes>>30)

// A lineReader reads lines in a buffer of fixed size.
type lineReader struct {
	in             io.Reader
	err            error // of in
	buffer, unread []byte
	end            byte  // of a line, or '}' if each object of a JSON document counts as one
	number         int64 // of the last line read
	skipped        int64 // bytes of the next line that are no longer in the buffer
}

// A stickyReader repeats its first error, which a Peek would otherwise use up.
type stickyReader struct {
	in  io.Reader
	err error
}

func (r *stickyReader) Read(p []byte) (n int, err error) {
	if r.err == nil {
		n, r.err = r.in.Read(p)
	}
	return n, r.err
}

// readBytes is the size of a read from a file. The decoder of its text asks for only 4 KiB at a time.
const readBytes = 32 << 10

func buffered(in io.Reader) *bufio.Reader {
	return bufio.NewReaderSize(&stickyReader{in: in}, readBytes)
}

// jsonDocument matches the start of an array of objects, or of an indented object.
var jsonDocument = regexp.MustCompile(`^\s*(\[\s*\{\s*"|\[\s*\]\s*$|\{[\r\n]\s*")`)

// newLineReader undoes gzip, and reads the result as text. The buffer must be longer than MaxLineBytes.
func newLineReader(content io.Reader, buffer []byte) (*lineReader, error) {
	in := buffered(content)
	if start, _ := in.Peek(2); string(start) == "\x1f\x8b" {
		unpacked, err := gzip.NewReader(in)
		if err != nil {
			return nil, err
		}
		in = buffered(unpacked)
	}
	start, _ := in.Peek(4)
	switch string(start) {
	case "PK\x03\x04", "\xd0\xcf\x11\xe0", "\x28\xb5\x2f\xfd", "\xfd7zX", "BZh9":
		return nil, errors.New("this is a workbook, or an archive other than gzip: export CSV, or unpack it")
	}
	r := &lineReader{in: textfile.NewReader(in), buffer: buffer, end: '\n'}
	r.fill()
	if jsonDocument.Match(r.unread[:min(len(r.unread), 100)]) {
		r.end = '}'
	} else if !bytes.Contains(r.unread, []byte("\n")) && bytes.Contains(r.unread, []byte("\r")) {
		r.end = '\r'
	}
	return r, nil
}

// fill reads until the buffer is full. It drops the NULs before a line, of which logrotate's
// copytruncate can leave many.
func (r *lineReader) fill() {
	for r.err == nil {
		r.skip(leadingNULs(r.unread))
		size := copy(r.buffer, r.unread)
		for n := 0; size < len(r.buffer) && r.err == nil; size += n {
			n, r.err = r.in.Read(r.buffer[size:])
		}
		r.unread = r.buffer[:size]
		if size == 0 || r.unread[0] != 0 {
			return
		}
	}
}

// skip drops unread bytes of the next line. It ends the input if that line has grown too long.
func (r *lineReader) skip(bytes int) {
	r.unread, r.skipped = r.unread[bytes:], r.skipped+int64(bytes)
	if r.skipped > maxSkippedBytes {
		r.unread, r.err = nil, errNoLineEnd
	}
}

func leadingNULs(text []byte) int {
	if len(text) > 0 && text[0] == 0 && bytes.Count(text, []byte{0}) == len(text) { // many times as fast as TrimLeft
		return len(text)
	}
	return len(text) - len(bytes.TrimLeft(text, "\x00"))
}

// preview returns a reader of the next lines that fit the buffer, which r will read too. It can be
// copied, and its lines are valid until r is used again.
func (r *lineReader) preview() lineReader {
	r.fill()
	p := *r
	p.skipped = 0 // a survey ends only at EOF
	if p.err != io.EOF {
		p.unread, p.err = p.unread[:bytes.LastIndexByte(p.unread, p.end)+1], io.EOF
	}
	return p
}

// next returns a line without its end, which is valid until the next call.
func (r *lineReader) next() ([]byte, error) {
	r.number++
	var object objectScanner
	isLong := false
	size := r.measure(&object)
	if size == 0 {
		r.fill()
		object = objectScanner{}
		for size = r.measure(&object); size == 0 && r.err == nil; size = r.measure(&object) {
			isLong = true
			r.skip(len(r.unread))
			r.fill()
		}
	}
	if r.err == errNoLineEnd || r.skipped+int64(size) > maxSkippedBytes {
		return nil, errNoLineEnd
	}
	r.skipped = 0
	if size == 0 {
		if r.err != io.EOF {
			return nil, fmt.Errorf("the file is cut off or unreadable: %w", r.err)
		}
		if size = len(r.unread); size == 0 && !isLong {
			return nil, io.EOF
		}
	}
	line := r.unread[:size:size]
	r.unread = r.unread[size:]
	for len(line) > 0 && (line[len(line)-1] == '\n' || line[len(line)-1] == '\r') {
		line = line[:len(line)-1]
	}
	for len(line) > 0 && line[0] == 0 {
		line = line[1:]
	}
	if isLong || len(line) > MaxLineBytes {
		return nil, errLong
	}
	line = bytes.TrimPrefix(line, []byte(textfile.BOM))
	if r.end == '}' {
		line = bytes.TrimLeft(line, "[], \t\r\n")
	}
	return line, nil
}

// measure returns the length of the next line with its end, or 0 if that is not in the buffer.
func (r *lineReader) measure(object *objectScanner) int {
	if r.end == '}' {
		return object.scan(r.unread)
	}
	return bytes.IndexByte(r.unread, r.end) + 1
}
