package replication

import (
	"bytes"
	"errors"
	"strconv"

	"github.com/cellserver/cellserver/resp"
)

// This file reads the stream at a replica, which passes the exact bytes on to its own replicas. It may do so, and count them, only
// up to the end of a command. A transaction counts as a whole: a replica that loses its connection in the middle of one needs all of
// it again.

// Receive waits until the master has sent more of its stream. Next returns the commands in it.
func (l *Link) Receive() error { return l.fill() }

// Next returns the next command that has been received as a whole, or none. It is valid until Receive. An error means that the master
// does not send commands.
func (l *Link) Next() (words [][]byte, err error) {
	rest := l.buf[l.begin+l.parsed:]
	line := len(rest) - len(bytes.TrimLeft(rest, "\r\n")) // an empty line is no command, but it counts
	if rest = rest[line:]; len(rest) > 0 && rest[0] != '*' {
		return nil, errNoCommand // the parser would unquote a line in place, which is not to be passed on then
	}
	words, n, err := l.parser.Next(rest, l.words)
	l.words = words
	l.parsed += line + n
	if len(words) > 0 {
		switch {
		case bytes.EqualFold(words[0], []byte("MULTI")):
			l.transaction = true
		case bytes.EqualFold(words[0], []byte("EXEC")):
			l.transaction = false
		}
	}
	if !l.transaction {
		l.whole = l.parsed
	}
	if errors.Is(err, resp.ErrIncomplete) {
		err = nil
	}
	return words, err
}

var errNoCommand = errors.New("the master's stream has something that is not a command")

// Pending returns how many bytes Take would return now.
func (l *Link) Pending() int { return l.whole }

// Take returns the exact bytes of the commands that Next has returned since the last call, except for those of an open transaction.
// They are valid until Receive.
func (l *Link) Take() []byte {
	taken := l.buf[l.begin : l.begin+l.whole]
	l.begin, l.parsed, l.whole = l.begin+l.whole, l.parsed-l.whole, 0
	return taken
}

// Acknowledge tells the master how much of the stream the replica has applied, and how much of that its log has on disk; -1: it has no log.
func (l *Link) Acknowledge(offset, saved int64) error {
	words := []string{"REPLCONF", "ACK", strconv.FormatInt(offset, 10)}
	if saved >= 0 {
		words = append(words, "FACK", strconv.FormatInt(saved, 10))
	}
	return l.send(words)
}

// KeepAlive tells the master that the replica is alive while it loads the keys.
func (l *Link) KeepAlive() error {
	_, err := l.conn.Write([]byte{'\n'})
	return err
}
