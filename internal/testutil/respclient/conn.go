package respclient

import (
	"bufio"
	"context"
	"net"
	"strconv"
)

// A Conn is a connection to a server. Write to it directly to send pipelines or malformed input.
type Conn struct {
	net.Conn
	In *bufio.Reader
}

// Dial connects to a TCP address.
func Dial(ctx context.Context, address string) (*Conn, error) {
	nc, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return New(nc), nil
}

// New returns a client that uses an open connection.
func New(nc net.Conn) *Conn { return &Conn{nc, bufio.NewReaderSize(nc, 64<<10)} }

// Do sends a command and reads one reply. An error reply is a Reply, not an error: see Reply.Err.
func (c *Conn) Do(words ...string) (Reply, error) {
	if _, err := c.Write(Append(nil, words...)); err != nil {
		return Reply{}, err
	}
	return Read(c.In)
}

// Append appends a command, as an array of bulk strings, to dst.
func Append(dst []byte, words ...string) []byte {
	dst = appendHeader(dst, '*', len(words))
	for _, word := range words {
		dst = appendHeader(dst, '$', len(word))
		dst = append(append(dst, word...), "\r\n"...)
	}
	return dst
}

// Encode returns a command as an array of bulk strings.
func Encode(words ...string) string { return string(Append(nil, words...)) }

func appendHeader(dst []byte, kind byte, n int) []byte {
	return append(strconv.AppendInt(append(dst, kind), int64(n), 10), "\r\n"...)
}
