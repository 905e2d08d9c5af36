package store

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strconv"
)

// This file writes commands, and finds the replies in what a server sends, in RESP2 or RESP3. Package resp
// would link a server's parser into the library's users, and cannot resume in the middle of a reply.

const (
	// bufferBytes is what a connection keeps for reading and for writing. A full batch nearly fits.
	bufferBytes = 64 << 10

	// maxReplyBytes has room for the slot map of a cluster in which no two neighbouring slots share a master.
	maxReplyBytes = 16 << 20
)

var (
	errProtocol  = errors.New("the server does not speak the Redis protocol")
	errLongReply = errors.New("a reply is larger than 16 MiB")
)

func appendCommand(b []byte, words ...string) []byte {
	b = appendHeader(b, '*', len(words))
	for _, word := range words {
		b = append(append(appendHeader(b, '$', len(word)), word...), '\r', '\n')
	}
	return b
}

func appendHeader(b []byte, marker byte, n int) []byte {
	if n < 10 {
		return append(b, marker, byte('0'+n), '\r', '\n')
	}
	return append(strconv.AppendInt(append(b, marker), int64(n), 10), '\r', '\n')
}

// A kind is the type of an element, as far as the library tells types apart.
type kind uint8

const (
	incomplete kind = iota
	malformed
	integerKind
	textKind
	errorKind
	listKind  // an array, a set, a push, or a map with its keys and values in turn
	otherKind // such as a null
)

// An element is a whole value, or the header of a list.
type element struct {
	kind kind
	n    int64  // the integer, or the length of the list
	text []byte // part of the input
}

// children returns the number of elements that follow as part of e, without their own children.
func (e *element) children() int64 {
	if e.kind == listKind {
		return e.n
	}
	return 0
}

// parse reads the element with which b begins, and returns its size in bytes.
func (e *element) parse(b []byte) (size int) {
	if len(b) == 0 {
		e.kind = incomplete
		return 0
	}
	switch b[0] {
	case ':':
		return e.parseNumber(b, integerKind)
	case '$', '=':
		return e.parseBulk(b, textKind)
	case '!':
		return e.parseBulk(b, errorKind)
	case '*', '~', '>', '%':
		if size = e.parseLength(b, listKind); b[0] == '%' {
			e.n *= 2
		}
		return size
	case '+':
		return e.parseLine(b, textKind)
	case '-':
		return e.parseLine(b, errorKind)
	case '_', '#', ',', '(':
		return e.parseLine(b, otherKind)
	}
	e.kind = malformed
	return 0
}

func (e *element) parseLine(b []byte, k kind) (size int) {
	end := bytes.IndexByte(b, '\n')
	switch {
	case end < 0:
		e.kind = incomplete
	case b[end-1] != '\r':
		e.kind = malformed
	default:
		e.kind, e.text = k, b[1:end-1]
	}
	return end + 1
}

func (e *element) parseNumber(b []byte, k kind) (size int) {
	// Most of a reply is numbers that are too short to overflow.
	const safeDigits = 18
	sign, start := int64(1), 1
	if len(b) > 1 && b[1] == '-' {
		sign, start = -1, 2
	}
	n, end := int64(0), start
	for ; end < len(b) && b[end]-'0' <= 9; end++ {
		n = 10*n + int64(b[end]-'0')
	}
	if end > start && end-start <= safeDigits && end+1 < len(b) && b[end] == '\r' && b[end+1] == '\n' {
		e.kind, e.n = k, sign*n
		return end + 2
	}
	if size = e.parseLine(b, k); e.kind == k {
		var err error
		if e.n, err = strconv.ParseInt(string(e.text), 10, 64); err != nil {
			e.kind = malformed
		}
	}
	return size
}

func (e *element) parseLength(b []byte, k kind) (size int) {
	switch size = e.parseNumber(b, k); {
	case e.kind != k:
	case e.n == -1: // the null of RESP2
		e.kind = otherKind
	case e.n < 0 || e.n > maxReplyBytes:
		e.kind = malformed
	}
	return size
}

func (e *element) parseBulk(b []byte, k kind) (size int) {
	start := e.parseLength(b, k)
	if e.kind != k {
		return start
	}
	switch end := start + int(e.n); {
	case len(b) < end+2:
		e.kind = incomplete
	case b[end] != '\r' || b[end+1] != '\n':
		e.kind = malformed
	default:
		e.text = b[start:end]
	}
	return start + int(e.n) + 2
}

// A replyBuffer cuts what is read from a connection into replies. It holds all that is known of a reply in
// progress, so the reader may change at any byte.
type replyBuffer struct {
	bytes   []byte
	start   int   // of the reply in progress
	scanned int   // bytes[start:scanned] is whole elements
	missing int64 // the elements that the reply still lacks, as far as is known
}

// fill reads once. The replies that next has returned are invalid afterwards.
func (r *replyBuffer) fill(from io.Reader) error {
	rest := r.bytes[r.start:]
	if len(rest) >= maxReplyBytes {
		return errLongReply
	}
	if r.bytes == nil || len(rest) == 0 && cap(r.bytes) > bufferBytes {
		r.bytes = make([]byte, 0, bufferBytes)
	}
	if r.start > 0 {
		r.bytes, r.start, r.scanned = append(r.bytes[:0], rest...), 0, r.scanned-r.start
	}
	r.bytes = slices.Grow(r.bytes, 1)
	n, err := from.Read(r.bytes[len(r.bytes):cap(r.bytes)])
	r.bytes = r.bytes[:len(r.bytes)+n]
	return err
}

// next returns the next reply, or nil if it has not arrived in full.
func (r *replyBuffer) next() (reply []byte, err error) {
	var e element
	for r.missing = max(r.missing, 1); r.missing > 0; r.missing += e.children() - 1 {
		size := e.parse(r.bytes[r.scanned:])
		switch e.kind {
		case incomplete:
			return nil, nil
		case malformed:
			return nil, errProtocol
		}
		r.scanned += size
	}
	reply, r.start = r.bytes[r.start:r.scanned], r.scanned
	return reply, nil
}
