//go:build unix

package store

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestNothingIsWrittenToAClosedIdleSocket(t *testing.T) {
	for _, hasReader := range []bool{false, true} { // after a freeze, a writer may run before the reader
		client, server := loopback(t)
		server.Close()
		client.Read(make([]byte, 1)) // until the close has arrived
		n := nodeOver(t, client)
		c := n.conn.Load()
		setReading(n, hasReader)
		call := start(t, n, "CL.PDEBIT")
		setReading(n, false)
		c.wait(t.Context(), call, time.Now().Add(time.Minute))
		if !call.writtenAt.IsZero() || !call.unwritten || n.peer.hungUp.Load() == nil {
			t.Errorf("with a reader %t: got %+v; the hang-up was at %v", hasReader, call, n.peer.hungUp.Load())
		}
	}
}

func TestCallerLeavesAFullSocket(t *testing.T) {
	client, server := loopback(t)
	n := nodeOver(t, client)
	const size = 16 << 20 // more than the system buffers
	call := start(t, n, "ECHO", strings.Repeat("x", size))
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(time.Millisecond, cancel)
	if _, err := call.Wait(ctx, time.Now().Add(time.Hour)); err != context.Canceled || !call.InFlight() {
		t.Fatalf("got %v, and in flight is %t", err, call.InFlight())
	}
	next := start(t, n, "ECHO", "x")
	go serve(server, func(args []string) { fmt.Fprintf(server, ":%d\r\n", len(args[1])) })
	for call, want := range map[*Call]int64{call: size, next: 1} {
		if got, err := call.Wait(t.Context(), time.Now().Add(time.Minute)); !slices.Equal(got, []int64{want}) {
			t.Errorf("got %d, %v, want %d", got, err, want)
		}
	}
}

// A goroutine or a timer for each call would be allocated.
func TestLoneCallAllocatesNothing(t *testing.T) {
	client, server := loopback(t)
	n := nodeOver(t, client)
	go func() {
		command, reply := appendCommand(nil, "GET"), []byte(":1\r\n")
		for _, err := io.ReadFull(server, command); err == nil; _, err = io.ReadFull(server, command) {
			server.Write(reply)
		}
	}()
	call, deadline := n.client.NewCall("GET"), time.Now().Add(time.Minute)
	call.Admission = Always
	allocations := testing.AllocsPerRun(100, func() {
		call.startAt(n)
		if _, err := call.Wait(context.Background(), deadline); err != nil {
			t.Error(err)
		}
	})
	if allocations != 0 || call.timer != nil {
		t.Errorf("a call makes %v allocations, and has the timer %v", allocations, call.timer)
	}
}
