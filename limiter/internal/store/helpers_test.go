package store

import (
	"bufio"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/storeconn"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/limiter/internal/testpipe"
)

const (
	testTimeout = 5 * time.Millisecond
	helloReply  = "%1\r\n+proto\r\n:3\r\n"
)

func testOptions() Options {
	return Options{
		Target:  storeconn.Target{Network: "tcp", Addrs: []string{"a:1"}},
		Timeout: testTimeout, LeastTimeout: testTimeout, LongTimeout: testTimeout,
		StartTimeout: time.Minute, ConnectTimeout: time.Minute, DeadTimeout: time.Minute,
		OnHealth: func(string, error) {}, OnLoginRejected: func(error) {},
	}
}

// nodeOver returns a node without goroutines, whose connection is past its handshake.
func nodeOver(t *testing.T, stream net.Conn) *node {
	client := &Client{options: testOptions()}
	n := &node{client: client, errTimeout: errNoReply, peer: newPeer(), breaker: new(breaker)}
	c, s := client.newConn(n.peer), newSocket(stream)
	if err := c.begin(s, s); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.close)
	n.conn.Store(c)
	return n
}

// nodeOverPipe is nodeOver, and returns the server's end too.
func nodeOverPipe(t *testing.T) (*node, *testpipe.End) {
	client, server := testpipe.New(1 << 20)
	return nodeOver(t, client), server
}

// setReading pretends that the node's connection has a reader, or ends that.
func setReading(n *node, reading bool) {
	c := n.conn.Load()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reading = reading
}

// start starts a call that bypasses the breaker.
func start(t *testing.T, n *node, words ...string) *Call {
	t.Helper()
	call := n.client.NewCall(words...)
	call.Admission = Always
	if call.startAt(n); call.refusal != nil {
		t.Fatal(call.refusal)
	}
	return call
}

// serve passes each command on a connection to answer, until the connection ends.
func serve(conn net.Conn, answer func(args []string)) {
	defer conn.Close()
	for in := bufio.NewReaderSize(conn, 16); ; {
		command, err := respclient.Read(in)
		if err != nil {
			return
		}
		var args []string
		for _, element := range command.Elements {
			args = append(args, element.Text)
		}
		answer(args)
	}
}

// bytewise reads one byte at a time.
type bytewise struct{ *strings.Reader }

func (r bytewise) Read(b []byte) (int, error) { return r.Reader.Read(b[:1]) }

// repliesIn cuts a stream into replies, and returns the error that ends it.
func repliesIn(from io.Reader) (replies []string, err error) {
	var r replyBuffer
	for readErr := error(nil); ; {
		switch reply, err := r.next(); {
		case err != nil:
			return replies, err
		case reply != nil:
			replies = append(replies, string(reply.bytes))
		case readErr != nil:
			return replies, readErr
		default:
			readErr = r.fill(from)
		}
	}
}

// parsed returns the first reply in a stream, which must have one.
func parsed(stream string) *reply {
	r, _ := (&replyBuffer{bytes: []byte(stream)}).next()
	return r
}

// tlsConfigs are for a server named "a", and a client that trusts it.
func tlsConfigs(t *testing.T) (client, server *tls.Config) {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{DNSNames: []string{"a"}, NotAfter: time.Now().AddDate(1, 0, 0)}
	encoded, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	certificate, _ := x509.ParseCertificate(encoded)
	roots := x509.NewCertPool()
	roots.AddCert(certificate)
	return &tls.Config{RootCAs: roots},
		&tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{encoded}, PrivateKey: private}}}
}
