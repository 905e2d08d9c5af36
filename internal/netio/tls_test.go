package netio

import (
	"bytes"
	"crypto/tls"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
)

// halved can keep back the second half of a write.
type halved struct {
	net.Conn
	halves bool
	rest   []byte
}

func (h *halved) Write(p []byte) (int, error) {
	if !h.halves {
		return h.Conn.Write(p)
	}
	h.rest = bytes.Clone(p[len(p)/2:])
	_, err := h.Conn.Write(p[:len(p)/2])
	return len(p), err
}

// connectTLS makes a TLS connection that the loop has taken on.
func (l *loop) connectTLS() (*peer, *halved) {
	config := &tls.Config{Certificates: []tls.Certificate{certificate(l.t)}}
	h := &Handshakes{Config: func() *tls.Config { return config }, Admit: func(int) bool { return true }}
	listener, by := listen(l.t), l.acceptor()
	by.adopt = l.accepting.adopt
	h.Accept([]net.Listener{listener}, by)
	p := l.dialTo("tcp", listener.Addr().String())
	below := &halved{Conn: p.Conn}
	client := tls.Client(below, &tls.Config{InsecureSkipVerify: true})
	if err := client.Handshake(); err != nil {
		l.t.Fatal(err)
	}
	p.Conn = client
	l.adopt(p, l.take())
	return p, below
}

// Input arrives whole, though a record comes in halves and the loop takes three bytes at a time.
func TestTLSInput(t *testing.T) {
	everyFrontEnd(t, func(t *testing.T, l *loop) {
		p, below := l.connectTLS()
		io.WriteString(p, "first")
		below.halves = true
		io.WriteString(p, "second record")
		below.halves = false
		if got, err := p.input(5); got != "first" || err != nil {
			t.Fatalf("%q, %v", got, err)
		}
		if n, err := p.transport.Read(make([]byte, 9)); n != 0 || err != ErrWouldBlock {
			t.Fatalf("of half a record: %d bytes, %v", n, err)
		}
		below.Write(below.rest)
		p.Conn.(*tls.Conn).CloseWrite()
		if got, err := p.input(99); got != "second record" || err != io.EOF {
			t.Fatalf("%q, %v", got, err)
		}
	})
}

// A connection's buffer stays below twice its largest record, however the records arrive, and the
// buffer for reading ahead is held only while there is input in it.
func TestTLSInputBufferStaysSmall(t *testing.T) {
	everyFrontEnd(t, func(t *testing.T, l *loop) {
		p, _ := l.connectTLS()
		fresh := MemoryBytes(p.transport)
		const sent = 40 * recordBytes
		go p.Write(make([]byte, sent))
		for got, buffer := 0, make([]byte, 5000); got < sent; {
			p.awaitReady()
			n, err := p.transport.Read(buffer)
			if got += n; err != nil && err != ErrWouldBlock {
				t.Fatalf("%d bytes, %v", got, err)
			}
		}
		if grown := MemoryBytes(p.transport) - fresh; grown < recordBytes/2 || grown > 2*recordBytes {
			t.Errorf("the connection has grown by %d bytes", grown)
		}
	})
}

// Records without data, such as the pieces of an endless handshake message, stay in memory.
func TestCarrierCountsRecordsWithoutData(t *testing.T) {
	const size = 1000
	record := append([]byte{23, 3, 3, (size - recordHeaderBytes) >> 8, (size - recordHeaderBytes) & 0xff}, make([]byte, size-recordHeaderBytes)...)
	near, far := net.Pipe()
	defer near.Close()
	go far.Write(bytes.Repeat(record, 5))
	c, buffer := &carrier{Conn: near}, make([]byte, 4*size)
	for i, hasData := range []bool{false, true, false, true, true} {
		for got := 0; got < size; {
			n, err := c.Read(buffer[got:])
			if got += n; err != nil || got > size {
				t.Fatalf("record %d: %d bytes, %v", i, got, err)
			}
		}
		if hasData {
			c.sawData()
		}
	}
	if got, want := c.memoryBytes(), tlsBytes+ownAheadBytes+len(buffer)+messageFactor*2*size; got != want {
		t.Errorf("%d bytes, want %d", got, want)
	}
}

// At the bound on their memory, an unusually large handshake fails and a new one waits.
func TestHandshakesMemoryBound(t *testing.T) {
	config := &tls.Config{Certificates: []tls.Certificate{certificate(t)}}
	h := &Handshakes{Config: func() *tls.Config { return config }, Admit: func(int) bool { return true }, MaxBytes: 2 * usualHandshakeBytes}
	l, listener, rests := newLoop(t, Goroutines), listen(t), make(chan error, 1)
	by := l.acceptor()
	by.Rests = func(err error) {
		select {
		case rests <- err:
		default:
		}
	}
	h.Accept([]net.Listener{listener}, by)
	dial := func() net.Conn { return l.dialTo("tcp", listener.Addr().String()).Conn }
	dial()
	large, waiting := dial(), dial()
	if err := <-rests; err != errHandshakeMemory {
		t.Fatal(err)
	}
	hello := &tls.Config{InsecureSkipVerify: true, NextProtos: slices.Repeat([]string{strings.Repeat("x", 250)}, 200)}
	if tls.Client(large, hello).Handshake() == nil {
		t.Fatal("a hello of 50 kB is taken without memory for it")
	}
	if err := tls.Client(waiting, &tls.Config{InsecureSkipVerify: true}).Handshake(); err != nil {
		t.Fatal(err)
	}
	l.take().Close()
}

// What Write has accepted arrives once and in order, though the socket fills up, the loop goes on
// with pieces of other sizes and closes at once.
func TestTLSOutput(t *testing.T) {
	everyFrontEnd(t, func(t *testing.T, l *loop) {
		p, _ := l.connectTLS()
		want := make([]byte, 16<<20)
		rand.NewChaCha8([32]byte{}).Read(want)
		random := rand.New(rand.NewPCG(1, 2))
		var received chan []byte
		for rest := want; len(rest) > 0; {
			n, err := p.transport.Write(rest[:min(len(rest), 1+random.IntN(1<<random.IntN(19)))])
			if rest = rest[n:]; err == nil {
				continue
			} else if err != ErrWouldBlock {
				t.Fatal(err)
			}
			if received == nil {
				received = make(chan []byte, 1)
				go func() { all, _ := io.ReadAll(p); received <- all }()
			}
			p.transport.Await(ForRoom)
			p.awaitReady()
		}
		p.end()
		if received == nil {
			t.Fatal("the socket never filled up")
		}
		if got := <-received; !bytes.Equal(got, want) {
			t.Errorf("%d bytes differ from the %d written", len(got), len(want))
		}
	})
}

func TestTLSRelease(t *testing.T) {
	everyFrontEnd(t, func(t *testing.T, l *loop) {
		p, _ := l.connectTLS()
		io.WriteString(p, "onetwo")
		if got, err := p.input(3); got != "one" || err != nil {
			t.Fatalf("%q, %v", got, err)
		}
		p.closed = true
		l.poller.Remove(p.transport)
		nc, err := p.transport.Release()
		if err != nil {
			t.Fatal(err)
		}
		io.WriteString(p, "three")
		io.CopyN(nc, nc, int64(len("twothree")))
		nc.Close()
		if got, err := io.ReadAll(p); string(got) != "twothree" || err != nil {
			t.Errorf("%q, %v", got, err)
		}
	})
}
