package compat_test

import (
	"bytes"
	"net"
	"sync/atomic"
	"testing"

	"github.com/cellserver/cellserver/internal/testenv"
)

// A replyFate is what a faultyProxy does with the replies on a connection.
type replyFate int32

const (
	deliverReplies replyFate = iota
	dropReplies              // the connection stays open and silent
	cutAtReply               // the connection is closed in place of the next reply
)

// A faultyProxy forwards every request, so the server carries it out, but can lose the replies.
type faultyProxy struct {
	address string
	port    int
}

// startFaultyProxy shows judge each piece of input that has a CL.* command. Judge may edit it. The
// first fate other than deliverReplies holds for the rest of that connection.
func startFaultyProxy(t testing.TB, target string, judge func(input []byte) replyFate) faultyProxy {
	t.Helper()
	address := testenv.ServeOnLoopback(t, func(client net.Conn) { relayWithFaults(client, target, judge) })
	return faultyProxy{address.String(), address.Port}
}

func relayWithFaults(client net.Conn, target string, judge func([]byte) replyFate) {
	defer client.Close()
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer server.Close()
	var fate atomic.Int32
	go func() {
		defer server.Close()
		for buffer := make([]byte, 64<<10); ; {
			n, err := client.Read(buffer)
			if err != nil {
				return
			}
			if replyFate(fate.Load()) == deliverReplies && bytes.Contains(buffer[:n], []byte("\r\nCL.")) {
				fate.Store(int32(judge(buffer[:n])))
			}
			if _, err := server.Write(buffer[:n]); err != nil {
				return
			}
		}
	}()
	for buffer := make([]byte, 64<<10); ; {
		n, err := server.Read(buffer)
		if err != nil {
			return
		}
		switch replyFate(fate.Load()) {
		case cutAtReply:
			return
		case deliverReplies:
			if _, err := client.Write(buffer[:n]); err != nil {
				return
			}
		}
	}
}

// A replyTrap is a judge for a faultyProxy that strikes once each time it is armed.
type replyTrap struct{ armed atomic.Pointer[armedTrap] }

type armedTrap struct {
	text string
	fate replyFate
}

// arm gives a fate to the next command that contains a text.
func (r *replyTrap) arm(text string, fate replyFate) { r.armed.Store(&armedTrap{text, fate}) }

func (r *replyTrap) hasStruck() bool { return r.armed.Load() == nil }

func (r *replyTrap) judge(input []byte) replyFate {
	trap := r.armed.Load()
	if trap != nil && bytes.Contains(input, []byte(trap.text)) && r.armed.CompareAndSwap(trap, nil) {
		return trap.fate
	}
	return deliverReplies
}
