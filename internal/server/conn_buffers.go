package server

import "github.com/cellserver/cellserver/resp"

const (
	// outputBytes is the size of a new output buffer, which is enough for nearly all passes of nearly all connections.
	outputBytes = 16 << 10
	// keptBytes is how much memory a loop keeps in free buffers of each kind.
	keptBytes = 4 << 20
)

// A bufferPool keeps a limited number of empty buffers for reuse.
type bufferPool struct {
	size    int // of a new buffer, in bytes
	largest int // of one that has grown and is kept
	kept    int // the bytes of all free ones
	free    [][]byte
}

func (p *bufferPool) take() []byte {
	if n := len(p.free); n > 0 {
		buffer := p.free[n-1]
		p.free = p.free[:n-1]
		p.kept -= cap(buffer)
		return buffer
	}
	return make([]byte, 0, p.size)
}

// takeFor returns an empty buffer for n bytes. If the pool is empty and n is small, the buffer is small too.
func (p *bufferPool) takeFor(n int) []byte {
	if len(p.free) == 0 {
		return make([]byte, 0, min(n, p.size))
	}
	return p.take()
}

// give puts a buffer back, unless it is a small one or a long reply has made it grow too much.
func (p *bufferPool) give(buffer []byte) {
	if size := cap(buffer); size >= p.size && size <= p.largest && p.kept+size <= keptBytes {
		p.kept += size
		p.free = append(p.free, buffer[:0])
	}
}

// A gathering is output in buffers from a loop's pool. It is never moved, however large it grows.
type gathering struct {
	pool    *bufferPool
	buffers [][]byte
	bytes   int
	held    int // bytes of memory
}

// bulk appends a bulk string.
func (g *gathering) bulk(text []byte) {
	const frame = len("$12345\r\n\r\n") // of the longest key
	last := g.withRoom(len(text) + frame)
	w := resp.Writer{Buf: *last}
	w.Bulk(text)
	g.bytes += len(w.Buf) - len(*last)
	*last = w.Buf
}

// text appends bytes as they are.
func (g *gathering) text(text string) {
	last := g.withRoom(len(text))
	*last = append(*last, text...)
	g.bytes += len(text)
}

// withRoom returns the last buffer, which has room for n more bytes.
func (g *gathering) withRoom(n int) *[]byte {
	last := len(g.buffers) - 1
	if last < 0 || cap(g.buffers[last])-len(g.buffers[last]) < n {
		buffer := g.pool.take()
		if cap(buffer) < n {
			buffer = make([]byte, 0, max(n, outputBytes))
		}
		g.buffers = append(g.buffers, buffer)
		g.held += cap(buffer)
		last++
	}
	return &g.buffers[last]
}

// giveBack gives the buffers back to the pool.
func (g *gathering) giveBack() {
	for _, buffer := range g.buffers {
		g.pool.give(buffer)
	}
	g.buffers = nil
}

// unsent is output that waits for the peer to read: a queue of output buffers.
type unsent struct {
	buffers [][]byte // oldest first; none is empty
	written int      // bytes of buffers[0] already written
	bytes   int      // not written yet
	held    int      // bytes of memory: the capacity of the buffers
	most    int      // the most held since the queue was last empty
}

// add queues a buffer.
func (u *unsent) add(buffer []byte) {
	u.buffers = append(u.buffers, buffer)
	u.bytes += len(buffer)
}
