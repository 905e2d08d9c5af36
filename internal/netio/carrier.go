package netio

import (
	"bufio"
	"encoding/binary"
	"net"
	"sync"
)

// This file keeps the input buffer of a tls.Conn small, and works out its size.
//
// A tls.Conn never shrinks that buffer, and doubles it when a record begins too near its end. So it
// gets one record at a time: each then begins at the start of the buffer, which grows only for a
// record that is larger than all before.

const (
	// recordBytes is the most data that a record holds.
	recordBytes = 16 << 10
	// recordHeaderBytes is the length of a record's header, which ends with the length of the rest.
	recordHeaderBytes = 5
	// ownAheadBytes is how much a carrier reads ahead if no loop lends it a buffer: a usual
	// handshake's messages, or some dozen calls.
	ownAheadBytes = 2 << 10
	// tlsBytes is the memory of a tls.Conn without its buffers: its state and its ciphers.
	tlsBytes = 4 << 10
	// messageFactor is how many bytes stay in memory for each byte of the peer's handshake messages:
	// in a buffer that grows by doubling, and as parsed certificates.
	messageFactor = 3
)

// A carrier is the connection below a tls.Conn. Its Conn can be replaced while nobody reads or writes.
type carrier struct {
	net.Conn
	ahead *bufio.Reader // of Conn; nil: nothing has been read ahead
	// onRecord, if set, is called before each record. Its error ends the connection.
	onRecord func() error

	given, left  int // bytes of the current record that the tls.Conn has, and lacks
	bufferBytes  int // the size of the tls.Conn's input buffer
	unexplained  int // the size of the current record, until it turns out to hold data
	messageBytes int // of all earlier records that held no data
}

// NetConn returns the connection below, as that of a tls.Conn does.
func (c *carrier) NetConn() net.Conn { return c.Conn }

// belowCarrier reads from whatever Conn a carrier has.
type belowCarrier carrier

func (b *belowCarrier) Read(p []byte) (int, error) { return b.Conn.Read(p) }

// Read never goes beyond the end of a record.
func (c *carrier) Read(p []byte) (int, error) {
	// The tls.Conn offers all of its buffer that the current record does not take yet.
	c.bufferBytes = max(c.bufferBytes, c.given+len(p))
	if c.left == 0 {
		if err := c.beginRecord(); err != nil {
			return 0, err
		}
	}
	n, err := c.reader().Read(p[:min(len(p), c.left)])
	c.given += n
	if c.left -= n; c.left == 0 {
		c.given = 0
	}
	return n, err
}

func (c *carrier) beginRecord() error {
	c.messageBytes += c.unexplained
	c.unexplained = 0
	if c.onRecord != nil {
		if err := c.onRecord(); err != nil {
			return err
		}
	}
	header, err := c.reader().Peek(recordHeaderBytes)
	if err != nil {
		return err
	}
	c.left = recordHeaderBytes + int(binary.BigEndian.Uint16(header[recordHeaderBytes-2:]))
	c.unexplained = c.left
	return nil
}

// sawData notes that the tls.Conn has returned data, which came from the current record.
func (c *carrier) sawData() { c.unexplained = 0 }

func (c *carrier) reader() *bufio.Reader {
	if c.ahead == nil {
		c.ahead = bufio.NewReaderSize((*belowCarrier)(c), ownAheadBytes)
	}
	return c.ahead
}

// aheadPool has the buffers with which loops read ahead. A connection needs one only for its turn.
var aheadPool = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, recordBytes) }}

// borrowBuffer lets the carrier read many records by one system call, until returnBuffer.
func (c *carrier) borrowBuffer() {
	if c.ahead == nil {
		c.ahead = aheadPool.Get().(*bufio.Reader)
		c.ahead.Reset((*belowCarrier)(c))
	}
}

// returnBuffer gives up the buffer for reading ahead, unless there is input in it.
func (c *carrier) returnBuffer() {
	if c.ahead == nil || c.ahead.Buffered() > 0 {
		return
	}
	if c.ahead.Size() == recordBytes {
		c.ahead.Reset(nil)
		aheadPool.Put(c.ahead)
	}
	c.ahead = nil
}

// memoryBytes returns how much memory the carrier and its tls.Conn hold. Only the goroutine that
// reads may call it.
func (c *carrier) memoryBytes() int {
	bytes := tlsBytes + c.bufferBytes + messageFactor*c.messageBytes
	if c.ahead != nil {
		bytes += c.ahead.Size()
	}
	return bytes
}
