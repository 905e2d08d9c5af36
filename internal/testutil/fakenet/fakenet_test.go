package fakenet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

const clientIP, serverIP = "127.0.0.1", "127.0.0.2"

type pair struct {
	*Network
	client, server   *Host
	dialed, accepted net.Conn
}

func connected(t *testing.T, test func(t *testing.T, p *pair)) {
	synctest.Test(t, func(t *testing.T) {
		n := New()
		n.SetName("server", serverIP)
		p := &pair{Network: n, client: n.NewHost(clientIP), server: n.NewHost(serverIP)}
		listener, err := p.server.Listen("*", 1, 0)
		expect(t, err, nil)
		p.dialed, err = p.dial()
		expect(t, err, nil)
		p.accepted, err = listener.Accept()
		expect(t, err, nil)
		test(t, p)
	})
}

func (p *pair) dial() (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return p.client.Dial(ctx, "", "server:1")
}

func expect(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got the error %v, want %v", got, want)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func TestBytesArriveWholeAndLate(t *testing.T) {
	connected(t, func(t *testing.T, p *pair) {
		sent, began := bytes.Repeat([]byte("abc"), bufferBytes), time.Now()
		go func() {
			p.dialed.Write(sent)
			p.dialed.Close()
		}()
		got, err := io.ReadAll(p.accepted)
		if err != nil || !bytes.Equal(got, sent) || time.Since(began) != 3*Latency {
			t.Errorf("%d bytes after %v: %v", len(got), time.Since(began), err)
		}
	})
}

func TestWriterWaitsForReader(t *testing.T) {
	connected(t, func(t *testing.T, p *pair) {
		p.dialed.SetDeadline(time.Now().Add(time.Second))
		expect(t, errorOf(p.dialed.Write(make([]byte, bufferBytes))), nil)
		expect(t, errorOf(p.dialed.Write([]byte{0})), os.ErrDeadlineExceeded)
	})
}

func TestCutHoldsOneDirectionBack(t *testing.T) {
	connected(t, func(t *testing.T, p *pair) {
		p.Cut(serverIP, clientIP)
		expect(t, errorOf(p.dial()), context.DeadlineExceeded)
		one := []byte{0}
		p.dialed.Write(one)
		expect(t, errorOf(p.accepted.Read(one)), nil)
		p.accepted.Write(one)
		began := time.Now()
		time.AfterFunc(time.Hour, func() { p.Heal(serverIP, clientIP) })
		expect(t, errorOf(p.dialed.Read(one)), nil)
		if waited := time.Since(began); waited != time.Hour {
			t.Errorf("the byte came after %v", waited)
		}
	})
}

func TestKillClosesEverything(t *testing.T) {
	connected(t, func(t *testing.T, p *pair) {
		next := p.NewHost(serverIP)
		expect(t, errorOf(next.Listen("*", 1, 0)), syscall.EADDRINUSE)
		p.accepted.Write([]byte("last"))
		p.server.Kill()
		if got, err := io.ReadAll(p.dialed); string(got) != "last" || err != nil {
			t.Errorf("read %q: %v", got, err)
		}
		expect(t, errorOf(p.dialed.Write([]byte{0})), nil)
		expect(t, errorOf(p.dialed.Write([]byte{0})), syscall.EPIPE)
		expect(t, errorOf(p.dial()), syscall.ECONNREFUSED)
		expect(t, errorOf(next.Listen("*", 1, 0)), nil)
		expect(t, errorOf(p.server.Dial(t.Context(), "", "server:1")), net.ErrClosed)
	})
}

func TestRemovedName(t *testing.T) {
	connected(t, func(t *testing.T, p *pair) {
		p.RemoveName("server")
		if err, is := errors.AsType[*net.DNSError](errorOf(p.dial())); !is || !err.IsNotFound {
			t.Errorf("got %v", err)
		}
	})
}
