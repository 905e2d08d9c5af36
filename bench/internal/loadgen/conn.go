package loadgen

import (
	"crypto/tls"
	"errors"
	"io"
	"time"
)

// A conn is a connection with the calls that are under way on it.
type conn struct {
	fd  int
	out []byte // not written yet
	in  []byte // the beginning of a reply

	tls     *tls.Conn // nil without TLS
	records *records

	batches  []int           // how many replies each batch in flight still lacks, oldest first
	due      []time.Duration // when the calls of those batches were due
	answered int             // calls of the oldest batch

	started, finished bool
	nextDue           time.Duration // in an open loop, of the oldest call that is not sent
	sentAt            time.Duration // its last batch
	heardAt           time.Duration // when the server last replied, or owed nothing
}

// addDue schedules n calls.
func (c *conn) addDue(due time.Duration, n int) {
	for range n {
		c.due = append(c.due, due)
	}
}

// flush writes as much as the connection takes at once.
func (c *conn) flush() error {
	out := &c.out
	if c.tls != nil {
		if len(c.out) > 0 {
			if _, err := c.tls.Write(c.out); err != nil {
				return err
			}
		}
		c.out, out = c.out[:0], &c.records.out
	}
	if len(*out) == 0 {
		return nil
	}
	n, err := writeNow(c.fd, *out)
	*out = (*out)[:copy(*out, (*out)[n:])]
	return err
}

// readBytes is the most that is read from a socket at once.
const readBytes = 64 << 10

// buffers are shared by the connections of a run.
type buffers struct {
	// plain also has room for the beginning of a reply and of a TLS record from an earlier read.
	plain     [2 * readBytes]byte
	encrypted [readBytes]byte
}

// read returns the input that has arrived. The caller puts what it does not use into c.in.
func (c *conn) read(b *buffers) (in []byte, err error) {
	end, n := copy(b.plain[:readBytes], c.in), 0
	if c.tls == nil {
		n, err = readNow(c.fd, b.plain[end:end+readBytes])
		end += n
	} else {
		n, err = readNow(c.fd, b.encrypted[:])
		// All is decrypted now: the poller would not report what stays in a buffer.
		for c.records.in = b.encrypted[:n]; err == nil && end < len(b.plain); end += n {
			n, err = c.tls.Read(b.plain[end:])
		}
	}
	switch err {
	case errDrained:
		err = nil
	case io.EOF:
		err = errors.New("the server closed the connection")
	}
	return b.plain[:end], err
}

// idleFor returns how long an open loop has nothing to send, unless a reply arrives.
func (c *conn) idleFor(now time.Duration) time.Duration {
	if len(c.batches) == 0 {
		return c.nextDue - now
	}
	return max(max(c.nextDue, c.sentAt)+maxCollect-now, maxCollect/4)
}

// answer notes a reply, and returns when its call was due.
func (c *conn) answer() (due time.Duration, err error) {
	if len(c.batches) == 0 {
		return 0, errors.New("a reply without a call")
	}
	due = c.due[c.answered]
	c.answered++
	if c.batches[0]--; c.batches[0] == 0 {
		c.batches = c.batches[:copy(c.batches, c.batches[1:])]
		c.due, c.answered = c.due[:copy(c.due, c.due[c.answered:])], 0
	}
	return due, nil
}
