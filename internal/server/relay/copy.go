package relay

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/server/linger"
	"github.com/cellserver/cellserver/internal/server/sockmem"
)

// This file copies the bytes of one connection.

const (
	// bufferBytes holds a pipeline of some 60 calls.
	bufferBytes = 4 << 10
	// lastReplyTimeout is how long a master may be silent while its link is being ended.
	lastReplyTimeout = 1500 * time.Millisecond
)

// A pipe joins a client to its link.
type pipe struct {
	client, link *sockmem.Conn
	ending       atomic.Bool // no further input goes to the master
}

// run copies until the master closes the link, which it asks for once ctx is done. It closes the link,
// but not the client's connection. It reports whether it has given up on a silent master.
func (p *pipe) run(ctx context.Context) (timedOut bool) {
	stop := context.AfterFunc(ctx, p.end)
	var forwarding sync.WaitGroup
	forwarding.Go(p.forwardCommands)
	err := p.forwardReplies()
	stop()
	p.closeLink()
	_ = p.client.SetReadDeadline(time.Now())
	forwarding.Wait()
	return errors.Is(err, os.ErrDeadlineExceeded)
}

// end asks the master to close the link after its last reply.
func (p *pipe) end() {
	p.ending.Store(true)
	_ = p.link.SetReadDeadline(time.Now().Add(lastReplyTimeout))
	p.closeWrite()
}

func (p *pipe) closeWrite() { _ = p.link.CloseWrite() }

func (p *pipe) closeLink() {
	p.link.Socket.Closing()
	_ = linger.Socket(p.link).Close()
}

// forwardCommands goes on reading when the link takes no more, because a client may send its whole
// pipeline before it reads the replies.
func (p *pipe) forwardCommands() {
	buffer, to := make([]byte, bufferBytes), io.Writer(p.link)
	for {
		n, err := p.client.Read(buffer)
		if n > 0 {
			if _, err := to.Write(buffer[:n]); err != nil {
				to = io.Discard
			}
		}
		if err == io.EOF {
			p.closeWrite() // the client may still wait for replies
			return
		}
		if err != nil {
			p.closeLink()
			return
		}
	}
}

// forwardReplies returns the error that has ended it. Time in which the client does not read never
// counts as the master's silence.
func (p *pipe) forwardReplies() error {
	buffer := make([]byte, bufferBytes)
	for {
		if p.ending.Load() {
			_ = p.link.SetReadDeadline(time.Now().Add(lastReplyTimeout))
		}
		n, err := p.link.Read(buffer)
		if n > 0 {
			if _, err := p.client.Write(buffer[:n]); err != nil {
				return err
			}
		}
		if err != nil {
			return err
		}
	}
}
