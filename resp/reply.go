package resp

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
)

// This file reads the replies of another server, which may be broken or no server of Redis's protocol at all.

// A Kind is the type of a reply, by its first byte.
type Kind byte

// The kinds of replies in RESP2.
const (
	StatusReply  Kind = '+'
	ErrorReply   Kind = '-'
	IntegerReply Kind = ':'
	BulkReply    Kind = '$'
	ArrayReply   Kind = '*'
	NullReply    Kind = '_' // RESP2 sends it as a length of -1
)

const (
	// MaxReplyLineBytes is the longest status or error that is taken from another server, with its line end.
	// An error may quote an argument, but no server's comes near this.
	MaxReplyLineBytes = 1 << 20

	// MaxReplyDepth is how many arrays may be nested, so that a broken server cannot exhaust the stack.
	MaxReplyDepth = 64
)

var errLongReplyLine = errors.New("a line of the reply is larger than the maximum of 1 MiB")

// A Reply is what a server has answered.
type Reply struct {
	Kind     Kind
	Text     string  // of a status, an error, an integer or a bulk string
	Int      int64   // of an integer
	Elements []Reply // of an array
}

// ReadReply reads one whole RESP2 reply. It allocates only for what arrives, never for a length that is
// announced. An error reply is a Reply like any other. After an error, the stream is of no further use.
func ReadReply(in *bufio.Reader) (Reply, error) { return readReply(in, 0) }

// readReply reads a reply that is inside depth arrays.
func readReply(in *bufio.Reader, depth int) (Reply, error) {
	line, err := ReadReplyLine(in)
	if err != nil {
		return Reply{}, err
	}
	kind, text := Kind(line[0]), strings.TrimRight(line[1:], "\r\n")
	if kind == StatusReply || kind == ErrorReply {
		return Reply{Kind: kind, Text: text}, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	hasLength := err == nil && (kind == BulkReply || kind == ArrayReply) && n <= math.MaxInt32
	switch {
	case err == nil && kind == IntegerReply:
		return Reply{Kind: kind, Text: text, Int: n}, nil
	case !hasLength, kind == ArrayReply && depth == MaxReplyDepth:
		return Reply{}, fmt.Errorf("unexpected reply %.40q", line)
	case n < 0:
		return Reply{Kind: NullReply}, nil
	case kind == BulkReply:
		var content strings.Builder
		if _, err := io.CopyN(&content, in, n+int64(len("\r\n"))); err != nil {
			return Reply{}, err
		}
		return Reply{Kind: kind, Text: content.String()[:n]}, nil
	}
	array := Reply{Kind: kind}
	for range n {
		element, err := readReply(in, depth+1)
		if err != nil {
			return Reply{}, err
		}
		array.Elements = append(array.Elements, element)
	}
	return array, nil
}

// ReadReplyLine returns the next line from another server, with its end. It is enough for a command
// whose reply is always a status, an error or an integer.
func ReadReplyLine(in *bufio.Reader) (string, error) {
	var line []byte
	for {
		part, err := in.ReadSlice('\n')
		if len(line)+len(part) > MaxReplyLineBytes {
			return "", errLongReplyLine
		}
		if line = append(line, part...); err != bufio.ErrBufferFull {
			return string(line), err
		}
	}
}
