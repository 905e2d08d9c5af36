package server

import (
	"io"

	"github.com/cellserver/cellserver/internal/netio"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/observe"
)

// This file reads from connections, and keeps the input that has to wait.

// read reads once from a connection and returns the input to parse: what was kept from before, and what has arrived. It returns
// false at the end of the connection, which is then closed, or will be once its unsent output is written.
func (l *loop) read(b *batch, c *conn) (data []byte, alive bool) {
	isLeaving := l.stopping && !c.follows()
	if isLeaving {
		if l.now >= l.readsUntilNs {
			c.dismiss()
			return nil, false
		}
		c.readable = true // until a read finds nothing
	}
	var room []byte
	kept := len(c.in)
	intoBatch := kept <= leastReadBytes/2
	if intoBatch {
		room = b.input[b.used:]
		room = room[:min(len(room), readBytes)]
		copy(room, c.in)
	} else {
		if cap(c.in)-kept < leastReadBytes {
			c.growInput()
		}
		room = c.in[:min(cap(c.in), kept+readBytes)]
	}
	n, err := c.transport.Read(room[kept:])
	c.socket.Received(n)
	c.chargeTransport()
	l.tally.Reads++
	l.tally.InputBytes += uint64(n)
	switch {
	case isLeaving && err == netio.ErrWouldBlock:
		c.dismiss()
		return nil, false
	case err == io.EOF:
		c.end()
		c.flush()
		return nil, false
	case err != nil && err != netio.ErrWouldBlock:
		l.close(c)
		return nil, false
	case kept+n > c.maxQueryBytes():
		l.published.Use(func(r *observe.Record) { r.QueryLimitCloses++ })
		l.close(c)
		return nil, false
	}
	c.lastUseNs = l.now
	if n > 0 && c.replica != nil {
		c.replica.heardNs.Store(l.now)
	}
	data = room[:kept+n]
	if intoBatch {
		b.used += len(data)
		c.dropInput()
	} else {
		c.in = data
	}
	return data, true
}

// keptInputBytes is the largest empty input buffer that a connection keeps.
const keptInputBytes = 1 << 10

// keep stores input that has to wait. Bytes that are already in c.in stay where they are.
func (c *conn) keep(rest []byte) {
	switch {
	case len(rest) == 0:
		c.dropInput()
	case len(c.in) > 0 && &rest[len(rest)-1] == &c.in[len(c.in)-1]:
		c.in = rest
	default:
		if len(rest) > cap(c.buffer) {
			c.dropInput()
			c.setBuffer(c.loop.inputBuffer(len(rest)))
		}
		c.in = append(c.buffer[:0], rest...)
	}
}

// growInput moves c.in to a larger buffer.
func (c *conn) growInput() {
	c.setBuffer(make([]byte, 0, grownInputBytes(len(c.in), c.parser.Need())))
	c.in = append(c.buffer, c.in...)
}

// grownInputBytes returns twice the input's size, or less if the argument that is arriving needs less. It
// adds at least a quarter, or a command of many arguments would be copied again for every few of them.
func grownInputBytes(have, need int) int {
	size := 2 * have
	if need > have {
		size = min(size, max(need, have+have/4))
	}
	return size + leastReadBytes
}

// setBuffer replaces the buffer for input that has to wait.
func (c *conn) setBuffer(buffer []byte) {
	c.charge(cap(buffer) - cap(c.buffer))
	c.buffer = buffer
}

// dropInput empties c.in, and gives its buffer back unless it is a small one.
func (c *conn) dropInput() {
	c.in = nil
	if cap(c.buffer) > keptInputBytes {
		c.letGo(cap(c.buffer))
		c.loop.inputs.give(c.buffer)
		c.setBuffer(nil)
	}
}

// inputBuffer returns a buffer for n bytes of input that has to wait.
func (l *loop) inputBuffer(n int) []byte {
	switch {
	case n <= keptInputBytes:
		return make([]byte, 0, n)
	case n <= l.inputs.size && l.server.clientsHaveRoom():
		return l.inputs.take()
	}
	return make([]byte, 0, n)
}

// hold keeps a command for later. It copies the words, because the input that contains them may be overwritten meanwhile.
func (c *conn) hold(words [][]byte, err error) {
	c.held = &heldCommand{argv.CloneWords(words), argv.MemoryOf(words), err}
	c.charge(c.held.bytes)
}
