package replication

import (
	"bytes"
	"fmt"
	"io"

	"github.com/cellserver/cellserver/resp"
)

const (
	// readBytes is how much a Link has room for when it reads.
	readBytes = 64 << 10
	// maxLineBytes is the longest line that a master may send as a reply. Redis's replicas take no longer one either.
	maxLineBytes = 1 << 10
)

// A Link is a replica's end of the connection to its master. Its methods are called in this order: Introduce, Ask, then Payload
// if the master sends its keys first, then Receive and Next for the stream. NewLink makes one.
//
// It does nothing between the calls, and has no clock: how long a master may be silent is decided by whoever owns the connection.
type Link struct {
	conn  io.ReadWriter
	buf   []byte // received
	begin int    // of what is left of it

	masterDigest string
	skippedLogin bool

	// For the stream:
	parsed      int // how many of the bytes that are left Next has done with
	whole       int // how many of these do not belong to an open transaction
	transaction bool
	parser      resp.Parser
	words       [][]byte
}

// NewLink returns a Link over a new connection.
func NewLink(conn io.ReadWriter) *Link {
	const most = 1<<31 - 1 // as in Redis, what a master sends may be as long as it likes
	return &Link{conn: conn, parser: resp.Parser{Limits: resp.Limits{MaxArgs: most, MaxBulkBytes: most}}}
}

// fill waits for more bytes and adds them to buf.
func (l *Link) fill() error {
	l.buf = l.buf[:copy(l.buf, l.buf[l.begin:])]
	l.begin = 0
	if cap(l.buf)-len(l.buf) < readBytes/2 || cap(l.buf) > 8*max(readBytes, len(l.buf)) {
		l.buf = append(make([]byte, 0, max(readBytes, 2*len(l.buf))), l.buf...)
	}
	n, err := io.ReadAtLeast(l.conn, l.buf[len(l.buf):cap(l.buf)], 1)
	l.buf = l.buf[:len(l.buf)+n]
	return err
}

// line returns the next line that is not empty, without its end. A master sends empty ones to show that it is alive while it
// prepares its answer.
func (l *Link) line() (string, error) {
	for {
		rest := l.buf[l.begin:]
		end := bytes.IndexByte(rest, '\n')
		switch {
		case end < 0 && len(rest) > maxLineBytes, end > maxLineBytes:
			return "", fmt.Errorf("the master has sent a line of more than %d bytes", maxLineBytes)
		case end < 0:
			if err := l.fill(); err != nil {
				return "", err
			}
			continue
		}
		l.begin += end + 1
		if line := bytes.TrimRight(rest[:end], "\r"); len(line) > 0 {
			return string(line), nil
		}
	}
}

// send sends commands, each of which is a list of words, in one piece.
func (l *Link) send(commands ...[]string) error {
	var data []byte
	for _, words := range commands {
		data = resp.AppendCommand(data, words)
	}
	_, err := l.conn.Write(data)
	return err
}
