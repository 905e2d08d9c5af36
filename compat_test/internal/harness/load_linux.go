package harness

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// PingUntil sends PING after PING, at least one, and returns how long they took, sorted.
func PingUntil(p *Process, until time.Time) (pings []time.Duration) {
	c := respclient.New(p.Dial())
	for more := true; more; more = time.Now().Before(until) && !p.T.Failed() {
		asked := time.Now()
		_ = c.SetDeadline(asked.Add(Patience))
		if reply, err := c.Do("PING"); reply.Text != "PONG" {
			p.T.Errorf("a PING gets %v, %v", reply, err)
		}
		pings = append(pings, time.Since(asked))
		time.Sleep(time.Millisecond)
	}
	slices.Sort(pings)
	return pings
}

// Pipeline sends commands while it reads their replies.
func Pipeline(nc net.Conn, commands string, replies int) error {
	go io.WriteString(nc, commands)
	in := bufio.NewReader(nc)
	for range replies {
		if err := respclient.Skip(in); err != nil {
			return err
		}
	}
	return nil
}

// FillWithKeys sets keys of 16 bytes and returns the growth of the server's RSS.
func FillWithKeys(t testing.TB, p *Process, keys int) (grown int) {
	before := ResidentBytes(t, p.Command.Process.Pid)
	nc := p.Dial()
	go func() {
		out := bufio.NewWriterSize(nc, 1<<16)
		defer out.Flush()
		for i := range uint64(keys) {
			fmt.Fprintf(out, "*3\r\n$3\r\nSET\r\n$16\r\n%016x\r\n$19\r\n4102444800000000000\r\n", i*2654435761)
		}
	}()
	in := bufio.NewReaderSize(nc, 1<<16)
	for range keys {
		if reply, err := ReadReply(in); reply != "OK" {
			t.Fatal(reply, err)
		}
	}
	return ResidentBytes(t, p.Command.Process.Pid) - before
}
