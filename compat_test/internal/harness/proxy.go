package harness

import (
	"bytes"
	"net"
	"sync/atomic"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A ReplyFate is what a FaultyProxy does with the replies on a connection.
type ReplyFate int32

// The fates of replies.
const (
	DeliverReplies ReplyFate = iota
	DropReplies              // the connection stays open and silent
	CutAtReply               // the connection is closed in place of the next reply
)

// A FaultyProxy forwards every request, so the server carries it out, but can lose the replies.
type FaultyProxy struct {
	Address string
	Port    int
}

// StartFaultyProxy shows judge each piece of input that has a CL.* command. Judge may edit it. The
// first fate other than DeliverReplies holds for the rest of that connection.
func StartFaultyProxy(t testing.TB, target string, judge func(input []byte) ReplyFate) FaultyProxy {
	t.Helper()
	address := testenv.ServeOnLoopback(t, func(client net.Conn) { relayWithFaults(client, target, judge) })
	return FaultyProxy{address.String(), address.Port}
}

func relayWithFaults(client net.Conn, target string, judge func([]byte) ReplyFate) {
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
			if ReplyFate(fate.Load()) == DeliverReplies && bytes.Contains(buffer[:n], []byte("\r\nCL.")) {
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
		switch ReplyFate(fate.Load()) {
		case CutAtReply:
			return
		case DeliverReplies:
			if _, err := client.Write(buffer[:n]); err != nil {
				return
			}
		}
	}
}

// A ReplyTrap is a judge for a FaultyProxy that strikes once each time it is armed.
type ReplyTrap struct{ armed atomic.Pointer[armedTrap] }

type armedTrap struct {
	text string
	fate ReplyFate
}

// Arm gives a fate to the next command that contains a text.
func (r *ReplyTrap) Arm(text string, fate ReplyFate) { r.armed.Store(&armedTrap{text, fate}) }

// HasStruck reports whether the awaited request has come.
func (r *ReplyTrap) HasStruck() bool { return r.armed.Load() == nil }

// Judge is the function to give StartFaultyProxy.
func (r *ReplyTrap) Judge(input []byte) ReplyFate {
	trap := r.armed.Load()
	if trap != nil && bytes.Contains(input, []byte(trap.text)) && r.armed.CompareAndSwap(trap, nil) {
		return trap.fate
	}
	return DeliverReplies
}
