package server

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/peer"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// signFor makes name.crt and name.key, valid for servers or for clients but not for both.
func (a *authority) signFor(name string, usage x509.ExtKeyUsage) {
	a.t.Helper()
	template, key := a.sign(name, a.cert)
	template.ExtKeyUsage = []x509.ExtKeyUsage{usage}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, &key.PublicKey, a.key)
	if err != nil {
		a.t.Fatal(err)
	}
	a.write(name+".crt", "CERTIFICATE", der)
}

// separateCertificates returns options whose server certificate is refused from a client.
func separateCertificates(t *testing.T) (*authority, config.TLSOptions) {
	a := newAuthority(t)
	a.signFor("server", x509.ExtKeyUsageServerAuth)
	a.signFor("client", x509.ExtKeyUsageClientAuth)
	options := a.options("server", "yes")
	options.ClientCertFile, options.ClientKeyFile = a.file("client.crt"), a.file("client.key")
	return a, options
}

func TestClientCertificateOnEveryConnection(t *testing.T) {
	parallel(t)
	_, options := separateCertificates(t)
	target := startTLS(t, nil, options)
	port := target.config().TLSPort

	onlyTLS := target.config().Clone()
	onlyTLS.Port = 0
	if err := peer.Ping(onlyTLS, ""); err != nil {
		t.Error("ping:", err)
	}
	onlyTLS.TLS.ClientCertFile = ""
	if err := peer.Ping(onlyTLS, ""); err == nil {
		t.Error("the server's certificate is accepted from a client, so this test shows nothing")
	}

	source := startServer(t, func(c *Config) { c.TLS, c.TLSCluster, c.TLSReplication = options, true, true })
	dialogue{{"CL.THROTTLE k 15 1 3600", "[0 16 15 -1 3600]"}, {fmt.Sprintf("MIGRATE 127.0.0.1 %d k 0 60000", port), "OK"}}.run(t, dial(t, source))
	follows(t, source, testenv.Address(port))
	dialogue{{"EXISTS k", "1"}}.run(t, dial(t, source))

	inCluster := func(c *Config) { c.ClusterEnabled, c.TLSCluster = true, true }
	first, second := startTLS(t, inCluster, options), dial(t, startTLS(t, inCluster, options))
	eventually(t, "the nodes have met", func() bool {
		second.run(fmt.Sprintf("CLUSTER MEET 127.0.0.1 %d", first.config().TLSPort))
		return strings.Contains(second.run("CLUSTER INFO"), "cluster_known_nodes:2")
	})
}

// presented returns the name in the certificate that the server shows when it connects to another.
func (a *authority) presented(s *Server) string {
	a.t.Helper()
	options := a.options("server", "yes")
	settings, err := peer.LoadTLS(&options)
	if err != nil {
		a.t.Fatal(err)
	}
	settings.ClientAuth = tls.RequireAnyClientCert
	listener, err := tls.Listen("tcp", "127.0.0.1:0", settings)
	if err != nil {
		a.t.Fatal(err)
	}
	defer listener.Close()
	name := make(chan string, 1)
	go func() {
		defer close(name)
		if conn, err := listener.Accept(); err == nil {
			defer conn.Close()
			if secured := conn.(*tls.Conn); secured.Handshake() == nil {
				name <- secured.ConnectionState().PeerCertificates[0].Subject.CommonName
			}
		}
	}()
	conn, err := peer.DialServer(a.t.Context(), s.machine.network, s.config(), listener.Addr().String(), true)
	if err != nil {
		a.t.Fatal(err)
	}
	defer conn.Close()
	return <-name
}

func TestClientCertificateChanges(t *testing.T) {
	parallel(t)
	a, _ := separateCertificates(t)
	s, logged := startLogged(t, func(c *Config) { c.TLS, c.TLSReplication = a.options("server", "yes"), true })
	c := dial(t, s)
	for _, step := range []struct{ name, file, reply, presented string }{
		{"tls-client-cert-file", "client.crt", "OK", "server"},
		{"tls-client-key-file", "client.key", "OK", "client"},
		{"tls-client-key-file", "server.key", "Unable to update TLS configuration", "client"},
		{"tls-client-cert-file", "nosuch", "Unable to update TLS configuration", "client"},
	} {
		if got := c.do("CONFIG", "SET", step.name, a.file(step.file)); !strings.Contains(got, step.reply) || a.presented(s) != step.presented {
			t.Errorf("%v: %s, presents %s", step, got, a.presented(s))
		}
	}
	a.signFor("renewed", x509.ExtKeyUsageClientAuth)
	for _, extension := range []string{".crt", ".key"} {
		if err := os.Rename(a.file("renewed"+extension), a.file("client"+extension)); err != nil {
			t.Fatal(err)
		}
		s.Reload()
	}
	if got := a.presented(s); got != "renewed" {
		t.Errorf("presents %s", got)
	}
	for _, want := range []string{"take effect only together", "go on with the old client certificate"} {
		if strings.Count(logged(), want) != 1 {
			t.Errorf("not one %q in %s", want, logged())
		}
	}
}

// TestUnreadableClientCertificate stops the start only where a connection needs it.
func TestUnreadableClientCertificate(t *testing.T) {
	parallel(t)
	a, options := separateCertificates(t)
	a.write("client.key", "ENCRYPTED PRIVATE KEY", []byte("x"))
	s, logged := startLogged(t, func(c *Config) { c.TLS = options })
	if got := dial(t, s).run("CONFIG SET tls-replication yes"); got == "OK" || !strings.Contains(logged(), "does not read encrypted keys") {
		t.Errorf("%s\n%s", got, logged())
	}
	needed := *s.config().Clone()
	needed.TLSReplication = true
	if _, err := newOn(machineOf(t, "127.0.0.1"), needed); err == nil || !strings.Contains(err.Error(), "tls-client-key-file") {
		t.Error(err)
	}
}

// TestCACertDirOfKubernetes has the layout of a Secret volume, with a link that an update has left behind.
func TestCACertDirOfKubernetes(t *testing.T) {
	parallel(t)
	if runtime.GOOS == "windows" {
		t.Skip("making links takes a privilege on Windows")
	}
	a, options := separateCertificates(t)
	options.CACertFile, options.CACertDir = "", t.TempDir()
	version := filepath.Join(options.CACertDir, "..2026_01_01")
	if err := os.Mkdir(version, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := peer.LoadTLS(&options); err == nil || !strings.Contains(err.Error(), "tls-ca-cert-dir: no files in") {
		t.Error(err)
	}
	if err := os.Rename(a.file("ca.crt"), filepath.Join(version, "ca.crt")); err != nil {
		t.Fatal(err)
	}
	for link, target := range map[string]string{"..data": "..2026_01_01", "ca.crt": "..data/ca.crt", "old.crt": "..data/old.crt"} {
		if err := os.Symlink(target, filepath.Join(options.CACertDir, link)); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := a.dialTLS(startTLS(t, nil, options), "client", 0); err != nil {
		t.Error(err)
	}
}

func TestSessionCaching(t *testing.T) {
	parallel(t)
	a, _ := separateCertificates(t)
	s := startTLS(t, nil, a.options("server", "no"))
	for _, caching := range []string{"yes", "no"} {
		dialogue{{"CONFIG SET tls-session-caching " + caching, "OK"}}.run(t, dial(t, s))
		settings := &tls.Config{RootCAs: x509.NewCertPool(), ClientSessionCache: tls.NewLRUClientSessionCache(1), MaxVersion: tls.VersionTLS12}
		settings.RootCAs.AddCert(a.cert)
		resumed := false
		for range 2 {
			conn, err := tls.Dial("tcp", testenv.Address(s.config().TLSPort), settings)
			if err != nil {
				t.Fatal(err)
			}
			resumed = conn.ConnectionState().DidResume
			conn.Close()
		}
		if resumed != (caching == "yes") {
			t.Errorf("tls-session-caching %s: resumed %v", caching, resumed)
		}
	}
}

func TestBindSourceAddr(t *testing.T) {
	parallel(t)
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has 127.0.0.2 without being told")
	}
	s, logged := startLogged(t, nil)
	// 192.0.2.1 is reserved for documentation, so no machine has it.
	for source, want := range map[string]string{"127.0.0.2": "127.0.0.2", "192.0.2.1": "127.0.0.1", "::1": "127.0.0.1", "x y": "127.0.0.1"} {
		dial(t, s).do("CONFIG", "SET", "bind-source-addr", source)
		conn, err := peer.DialServer(t.Context(), s.machine.network, s.config(), testenv.Address(s.config().Port), false)
		if err != nil {
			t.Fatal(source, err)
		}
		if got := conn.LocalAddr().(*net.TCPAddr).IP.String(); got != want {
			t.Errorf("%s: from %s", source, got)
		}
		conn.Close()
	}
	if got := logged(); !strings.Contains(got, `"192.0.2.1" is not`) || !strings.Contains(got, `"x y" is not`) || strings.Contains(got, `"127.0.0.2" is not`) {
		t.Error(got)
	}
}
