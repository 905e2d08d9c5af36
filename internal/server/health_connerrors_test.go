package server

import (
	"crypto/tls"
	"io"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// awaitHealth waits until a server's health has a text, and then expects those kinds of problems.
func awaitHealth(t *testing.T, s *Server, text, want string) {
	t.Helper()
	var kinds, texts string
	defer func() {
		if t.Failed() || kinds != want {
			t.Errorf("got %q with %s, want %q with %q", kinds, texts, want, text)
		}
	}()
	eventually(t, "the errors are counted", func() bool {
		kinds, texts = healthOf(s)
		return strings.Contains(texts, text)
	})
}

func TestOtherProtocolAtThePlainPortIsANote(t *testing.T) {
	parallel(t)
	s := startServer(t, withSharedPassword)
	for range 5 {
		if err := tls.Client(dial(t, s).Conn, &tls.Config{ServerName: "a"}).Handshake(); err == nil {
			t.Fatal("the handshake has succeeded")
		}
		c := dial(t, s)
		c.send("GET / HTTP/1.1\r\nHost: a\r\n\r\n")
		_, _ = io.Copy(io.Discard, c.Conn)
	}
	awaitHealth(t, s, "began TLS at a port without TLS 5 times", "")
	awaitHealth(t, s, "sent HTTP to a Redis port 5 times", "")
}

func TestWhichFailedHandshakesAreAProblem(t *testing.T) {
	parallel(t)
	ours, theirs := newAuthority(t), newAuthority(t)
	ours.sign("server", ours.cert)
	theirs.sign("client", theirs.cert)
	pair, err := tls.LoadX509KeyPair(theirs.file("client.crt"), theirs.file("client.key"))
	if err != nil {
		t.Fatal(err)
	}
	sending := func(text string) func(*client) { return func(c *client) { c.send(text) } }
	shaking := func(config *tls.Config) func(*client) {
		return func(c *client) { _ = tls.Client(c.Conn, config).Handshake() }
	}
	for name, row := range map[string]struct {
		peer func(*client)
		kind string
	}{
		"a check by PING":             {sending("*1\r\n$4\r\nPING\r\n"), ""},
		"a check by HTTP":             {sending("OPTIONS / HTTP/1.0\r\n\r\n"), ""},
		"a check with an old version": {shaking(&tls.Config{ServerName: "a", MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS10}), ""},
		"a check without certificate": {shaking(&tls.Config{InsecureSkipVerify: true}), ""},
		"a client without TLS":        {sending(transactionOfOneCall[len(multiCommand):]), "errors"},
		"a client that distrusts us":  {shaking(&tls.Config{ServerName: "a"}), "errors"},
		"a client that we distrust": {shaking(&tls.Config{InsecureSkipVerify: true,
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }}), "errors"},
	} {
		t.Run(name, func(t *testing.T) {
			s := startTLS(t, nil, ours.options("server", "yes"))
			for range 3 {
				c := dialTo(t, "tcp", testenv.Address(s.config().TLSPort))
				row.peer(c)
				_, _ = io.Copy(io.Discard, c.Conn)
			}
			awaitHealth(t, s, "3 times", row.kind)
		})
	}
}
