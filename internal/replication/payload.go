package replication

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// markPrefix begins the header of a payload whose length the master does not know. The mark after it ends the payload.
const markPrefix = "$EOF:"

// markBytes is the length of the mark.
const markBytes = 40

// A Payload is the copy of its keys, an RDB file, that a master sends before the stream. It is a reader that ends with the file.
type Payload struct {
	Length int64 // in bytes; -1: unknown until it ends

	link *Link
	left int64 // if the length is known
	// If not:
	mark  []byte // comes after the file
	clear int    // how many of the bytes that the link has left come before it for certain
	found bool   // the mark comes next
}

// Payload waits until the master begins to send its keys. Read everything before the stream, which follows.
func (l *Link) Payload() (*Payload, error) {
	header, err := l.line()
	if err != nil {
		return nil, err
	}
	if mark, unknown := strings.CutPrefix(header, markPrefix); unknown && len(mark) == markBytes {
		return &Payload{Length: -1, link: l, mark: []byte(mark)}, nil
	}
	if digits, known := strings.CutPrefix(header, "$"); known {
		if length, err := strconv.ParseInt(digits, 10, 64); err == nil && length >= 0 {
			return &Payload{Length: length, link: l, left: length}, nil
		}
	}
	return nil, fmt.Errorf("the master sends %q instead of its keys", header)
}

// Read implements io.Reader. The error is io.ErrUnexpectedEOF if the connection ends before the file does.
func (p *Payload) Read(dst []byte) (n int, err error) {
	l := p.link
	for {
		ready, ended := p.ready()
		switch {
		case ready > 0:
			n = copy(dst, l.buf[l.begin:l.begin+ready])
			l.begin, p.left, p.clear = l.begin+n, p.left-int64(n), p.clear-n
			return n, nil
		case ended:
			l.begin += len(p.mark)
			p.mark, p.left = nil, 0
			return 0, io.EOF
		}
		if err := l.fill(); errors.Is(err, io.EOF) {
			return 0, io.ErrUnexpectedEOF
		} else if err != nil {
			return 0, err
		}
	}
}

// ready returns how many of the received bytes belong to the file for certain, and whether it ends after them.
func (p *Payload) ready() (count int, ended bool) {
	received := p.link.buf[p.link.begin:]
	if p.mark == nil {
		return int(min(int64(len(received)), p.left)), p.left <= int64(len(received))
	}
	if !p.found {
		rest := received[p.clear:]
		at := bytes.Index(rest, p.mark)
		if p.found = at >= 0; !p.found {
			at = max(0, len(rest)-len(p.mark)+1)
		}
		p.clear += at
	}
	return p.clear, p.found
}
