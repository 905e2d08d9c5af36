package rediscli

import (
	"bufio"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/internal/bounded"
)

// The kinds of replies, by their first byte.
const (
	statusReply  = '+'
	errorReply   = '-'
	integerReply = ':'
	bulkReply    = '$'
	arrayReply   = '*'
	nullReply    = '_' // RESP2 sends it as a length of -1
)

// maxDepth is how many arrays may be nested, so that a broken server cannot exhaust the stack.
const maxDepth = 64

type reply struct {
	kind     byte
	text     string
	elements []reply
}

// readReply reads a RESP2 reply that is inside depth arrays. It allocates only for what arrives.
func readReply(in *bufio.Reader, depth int) (reply, error) {
	line, err := bounded.ReadReplyLine(in)
	if err != nil {
		return reply{}, err
	}
	kind, text := line[0], strings.TrimRight(line[1:], "\r\n")
	if kind == statusReply || kind == errorReply || kind == integerReply {
		return reply{kind: kind, text: text}, nil
	}
	length, err := strconv.ParseInt(text, 10, 32)
	switch {
	case err != nil, kind != bulkReply && kind != arrayReply, kind == arrayReply && depth == maxDepth:
		return reply{}, fmt.Errorf("unexpected reply %.40q", line)
	case length < 0:
		return reply{kind: nullReply}, nil
	case kind == bulkReply:
		var content strings.Builder
		if _, err := io.CopyN(&content, in, length+int64(len("\r\n"))); err != nil {
			return reply{}, err
		}
		return reply{kind: kind, text: content.String()[:length]}, nil
	}
	array := reply{kind: kind}
	for range length {
		element, err := readReply(in, depth+1)
		if err != nil {
			return reply{}, err
		}
		array.elements = append(array.elements, element)
	}
	return array, nil
}
