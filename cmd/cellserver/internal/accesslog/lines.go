package accesslog

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"

	"github.com/cellserver/cellserver/internal/textfile"
)

// MaxLineBytes is the longest line that is read, without its LF. Web servers allow 8 KiB for a header.
const MaxLineBytes = 64 << 10

// A lineReader reads lines in a buffer of fixed size.
type lineReader struct {
	in     *bufio.Reader
	end    byte  // of a line
	number int64 // of the last line read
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

func buffered(in io.Reader) *bufio.Reader {
	return bufio.NewReaderSize(&stickyReader{in: in}, MaxLineBytes+1)
}

// newLineReader undoes gzip and UTF-16.
func newLineReader(content io.Reader) (*lineReader, error) {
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
	if textfile.CheckEncoding(string(start)) != nil {
		in = buffered(textfile.FromUTF16(in))
	}
	r := &lineReader{in: in, end: '\n'}
	if start, _ = in.Peek(MaxLineBytes); !bytes.Contains(start, []byte("\n")) && bytes.Contains(start, []byte("\r")) {
		r.end = '\r'
	}
	return r, nil
}

// next returns a line without its end, which is valid until the next call.
func (r *lineReader) next() ([]byte, error) {
	line, err := r.in.ReadSlice(r.end)
	r.number++
	isLong := err == bufio.ErrBufferFull || err != nil && len(line) > MaxLineBytes
	for err == bufio.ErrBufferFull {
		_, err = r.in.ReadSlice(r.end)
	}
	switch {
	case err != nil && err != io.EOF:
		return nil, fmt.Errorf("the file is cut off or unreadable: %w", err)
	case isLong:
		return nil, errLong
	case len(line) == 0:
		return nil, io.EOF
	}
	for len(line) > 0 && (line[len(line)-1] == '\n' || line[len(line)-1] == '\r') {
		line = line[:len(line)-1]
	}
	return bytes.TrimPrefix(line, []byte(textfile.BOM)), nil
}
