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
	maxReplyBytes    = 16 << 20
	maxReplyElements = 1 << 20

	// keptElements is how many a buffer keeps room for after a reply.
	keptElements = 4096
)

var (
	errProtocol  = errors.New("the server does not speak the Redis protocol")
	errLongReply = errors.New("a reply has over 16 MiB or a million elements")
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
	otherKind kind = iota // such as a null
	integerKind
	textKind
	errorKind
	listKind // an array, a set, a push, or a map with its keys and values in turn
)

// An element is a whole value, or the header of a list.
type element struct {
	kind  kind
	start int32 // of a text or an error, in its reply
	n     int64 // the integer, or the length of the text, the error or the list
}

// children returns the number of elements that follow as part of e, without their own children.
func (e element) children() int64 {
	if e.kind == listKind {
		return e.n
	}
	return 0
}

// Sizes that parseElement returns in place of that of an element.
const (
	incomplete = 0
	malformed  = -1
)

// parseElement reads the element with which b begins, and returns its size in bytes.
func parseElement(b []byte) (e element, size int) {
	if len(b) == 0 {
		return e, incomplete
	}
	switch b[0] {
	case ':':
		e.kind = integerKind
		e.n, size = parseNumber(b)
	case '$', '=':
		return parseBulk(b, textKind)
	case '!':
		return parseBulk(b, errorKind)
	case '*', '~', '>':
		return parseLength(b, listKind)
	case '%':
		e, size = parseLength(b, listKind)
		e.n *= 2
	case '+':
		return parseLine(b, textKind)
	case '-':
		return parseLine(b, errorKind)
	case '_', '#', ',', '(':
		return parseLine(b, otherKind)
	default:
		size = malformed
	}
	return e, size
}

func parseLine(b []byte, k kind) (e element, size int) {
	switch end := bytes.IndexByte(b, '\n'); {
	case end < 0:
		return e, incomplete
	case b[end-1] != '\r':
		return e, malformed
	default:
		return element{k, 1, int64(end - 2)}, end + 1
	}
}

func parseNumber(b []byte) (n int64, size int) {
	// Most of a reply is numbers that are too short to overflow.
	const safeDigits = 18
	sign, start := int64(1), 1
	if len(b) > 1 && b[1] == '-' {
		sign, start = -1, 2
	}
	end := start
	for ; end < len(b) && b[end]-'0' <= 9; end++ {
		n = 10*n + int64(b[end]-'0')
	}
	if end > start && end-start <= safeDigits && end+1 < len(b) && b[end] == '\r' && b[end+1] == '\n' {
		return sign * n, end + 2
	}
	if _, size = parseLine(b, integerKind); size <= incomplete {
		return 0, size
	}
	n, err := strconv.ParseInt(string(b[1:size-2]), 10, 64)
	if err != nil {
		return 0, malformed
	}
	return n, size
}

func parseLength(b []byte, k kind) (e element, size int) {
	switch n, size := parseNumber(b); {
	case n == -1: // the null of RESP2
		return element{kind: otherKind}, size
	case n < 0 || n > maxReplyBytes:
		return e, malformed
	default:
		return element{kind: k, n: n}, size
	}
}

func parseBulk(b []byte, k kind) (e element, size int) {
	e, size = parseLength(b, k)
	switch end := size + int(e.n); {
	case size <= incomplete || e.kind != k:
		return e, size
	case len(b) < end+2:
		return e, incomplete
	case b[end] != '\r' || b[end+1] != '\n':
		return e, malformed
	default:
		e.start = int32(size)
		return e, end + 2
	}
}

// A reply is a server's whole answer to one command, or a push.
type reply struct {
	bytes    []byte
	elements []element // each list before its children
}

func (r *reply) isPush() bool { return r.bytes[0] == '>' }

func (r *reply) text(e element) []byte { return r.bytes[e.start:][:e.n] }

// copyFrom reuses the memory of r.
func (r *reply) copyFrom(other *reply) {
	r.bytes, r.elements = append(r.bytes[:0], other.bytes...), append(r.elements[:0], other.elements...)
}

// A replyBuffer cuts what is read from a connection into replies. It holds all that is known of a reply in
// progress, so the reader may change at any byte.
type replyBuffer struct {
	bytes   []byte
	start   int   // of the reply in progress
	parsed  int   // bytes[start:parsed] is the elements that it has so far
	missing int64 // the elements that it still lacks, as far as is known; 0 between replies
	reply   reply
}

// fill reads once.
func (r *replyBuffer) fill(from io.Reader) error {
	rest := r.bytes[r.start:]
	if len(rest) >= maxReplyBytes {
		return errLongReply
	}
	if r.bytes == nil || len(rest) == 0 && cap(r.bytes) > bufferBytes {
		r.bytes = make([]byte, 0, bufferBytes)
	}
	if r.start > 0 {
		r.bytes, r.start, r.parsed = append(r.bytes[:0], rest...), 0, r.parsed-r.start
	}
	r.bytes = slices.Grow(r.bytes, 1)
	n, err := from.Read(r.bytes[len(r.bytes):cap(r.bytes)])
	r.bytes = r.bytes[:len(r.bytes)+n]
	return err
}

// next returns the next reply, or nil if it has not arrived in full. It is valid until the buffer is used again.
func (r *replyBuffer) next() (*reply, error) {
	if r.missing == 0 {
		r.missing, r.reply = 1, reply{elements: r.reply.elements[:0]}
		if cap(r.reply.elements) > keptElements {
			r.reply.elements = nil
		}
	}
	for r.missing > 0 {
		e, size := parseElement(r.bytes[r.parsed:])
		switch {
		case size == incomplete:
			return nil, nil
		case size == malformed:
			return nil, errProtocol
		case len(r.reply.elements) == maxReplyElements:
			return nil, errLongReply
		}
		e.start += int32(r.parsed - r.start)
		r.reply.elements = append(r.reply.elements, e)
		r.parsed, r.missing = r.parsed+size, r.missing-1+e.children()
	}
	r.reply.bytes, r.start = r.bytes[r.start:r.parsed], r.parsed
	return &r.reply, nil
}
