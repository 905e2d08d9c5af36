package loadgen

import (
	"errors"
	"io"
	"time"
)

// A conn is a connection with the calls that are under way on it.
type conn struct {
	fd  int
	out []byte // not written yet
	in  []byte // the beginning of a reply

	batches  []int           // how many replies each batch in flight still lacks, oldest first
	due      []time.Duration // when the calls of those batches were due
	answered int             // calls of the oldest batch

	started bool
	nextDue time.Duration // in an open loop, of the oldest call that is not sent
	sentAt  time.Duration // its last batch
	heardAt time.Duration // when the server last replied, or owed nothing
}

// addDue schedules n calls.
func (c *conn) addDue(due time.Duration, n int) {
	for range n {
		c.due = append(c.due, due)
	}
}

// flush writes as much as the connection takes at once.
func (c *conn) flush() error {
	if len(c.out) == 0 {
		return nil
	}
	n, err := writeNow(c.fd, c.out)
	c.out = c.out[:copy(c.out, c.out[n:])]
	return err
}

// read returns the input that has arrived, in buffer. The caller puts what it does not use into c.in.
func (c *conn) read(buffer []byte) ([]byte, error) {
	kept := copy(buffer, c.in)
	n, err := readNow(c.fd, buffer[kept:])
	if err == io.EOF {
		err = errors.New("the server closed the connection")
	}
	return buffer[:kept+n], err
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
