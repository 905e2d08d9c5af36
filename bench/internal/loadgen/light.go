package loadgen

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// A Light load leaves the cores to the server. It sends prepared pipelines, sleeps while it waits, and checks
// only that each reply is no error and has as many lines as the first.
type Light struct {
	Address            string
	Words              []string // one has KeyNumber
	FirstKey, Keys     int
	Connections, Depth int
}

// Fill makes a call on each key.
func (l Light) Fill(ctx context.Context) error {
	l.Connections, l.Depth = 2, 256
	n := 0
	_, err := l.run(ctx, func() int { n++; return n % l.Keys }, func() bool { return n < l.Keys })
	return err
}

// Run keeps a pipeline of calls on random keys in flight on each connection until the end, and returns the
// number of calls.
func (l Light) Run(ctx context.Context, end time.Time) (calls int64, err error) {
	return l.run(ctx, func() int { return rand.IntN(l.Keys) }, func() bool { return time.Now().Before(end) })
}

func (l Light) run(ctx context.Context, nextKey func() int, goesOn func() bool) (calls int64, err error) {
	command := respclient.Encode(l.Words...)
	keyEnd := strings.Index(command, KeyNumber) + len(KeyNumber)
	command = strings.Replace(command, KeyNumber, fmt.Sprintf("%012d", l.FirstKey), 1)
	conns, lines := make([]*respclient.Conn, l.Connections), 0
	for i := range conns {
		c, err := respclient.Dial(ctx, l.Address)
		if err != nil {
			return 0, err
		}
		defer c.Close()
		defer context.AfterFunc(ctx, func() { c.Close() })()
		_, writeErr := c.Write([]byte(command))
		reply, err := respclient.Read(c.In)
		if err := cmp.Or(writeErr, err, reply.Err()); err != nil {
			return 0, err
		}
		conns[i], lines = c, strings.Count(reply.Raw, "\n")
	}
	pipeline, buffer := bytes.Repeat([]byte(command), l.Depth), make([]byte, 128<<10)
	for reads, sends := false, true; reads || sends; reads, sends = sends, sends && goesOn() {
		for _, c := range conns {
			if reads {
				err = skipLines(c, buffer, lines*l.Depth)
				calls += int64(l.Depth)
			}
			if sends && err == nil {
				for end := keyEnd; end < len(pipeline); end += len(command) {
					putEightDigits(pipeline[end-8:end], uint32(l.FirstKey+nextKey()))
				}
				_, err = c.Write(pipeline)
			}
			if err != nil {
				return calls, err
			}
		}
	}
	return calls, nil
}

func putEightDigits(to []byte, n uint32) {
	for i := 7; i >= 0; i-- {
		to[i], n = '0'+byte(n%10), n/10
	}
}

// skipLines need not search arrays that have arrived whole for an error, which would have had fewer lines.
func skipLines(c *respclient.Conn, buffer []byte, lines int) error {
	for atLineStart := true; lines > 0; {
		n, err := c.Read(buffer)
		if err != nil {
			return err
		}
		data := buffer[:n]
		lines -= bytes.Count(data, []byte("\n"))
		if lines < 0 || atLineStart && data[0] == '-' || (lines > 0 || data[0] != '*') && bytes.Contains(data, []byte("\n-")) {
			return fmt.Errorf("unexpected replies: %.200q", data)
		}
		atLineStart = data[n-1] == '\n'
	}
	return nil
}
