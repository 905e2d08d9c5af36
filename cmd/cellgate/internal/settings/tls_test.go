package settings

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// An identity is a certificate with its key, in memory and in files.
type identity struct {
	tls.Certificate
	cert, key string // paths
}

// issue makes a certificate for a name or an IP address. Without an issuer it makes an authority.
func issue(t *testing.T, issuer *identity, name string, usages ...x509.ExtKeyUsage) *identity {
	t.Helper()
	public, private, _ := ed25519.GenerateKey(rand.Reader)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, ExtKeyUsage: usages,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: issuer == nil, BasicConstraintsValid: true,
	}
	if ip := net.ParseIP(name); ip != nil {
		template.IPAddresses = []net.IP{ip}
	} else {
		template.DNSNames = []string{name}
	}
	parent, signer := template, any(private)
	if issuer != nil {
		parent, signer = issuer.Leaf, issuer.PrivateKey
	}
	certDER, certErr := x509.CreateCertificate(rand.Reader, template, parent, public, signer)
	keyDER, keyErr := x509.MarshalPKCS8PrivateKey(private)
	directory := t.TempDir()
	id := &identity{cert: filepath.Join(directory, "cert"), key: filepath.Join(directory, "key")}
	writeFile(t, id.cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER}))
	writeFile(t, id.key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
	var err error
	if id.Certificate, err = tls.LoadX509KeyPair(id.cert, id.key); err != nil {
		t.Fatal(certErr, keyErr, err)
	}
	return id
}

// peer returns the other side's configuration, which trusts ca and presents own, if not nil.
func peer(ca, own *identity) *tls.Config {
	pool := x509.NewCertPool()
	pool.AddCert(ca.Leaf)
	config := &tls.Config{RootCAs: pool, ClientCAs: pool, ClientAuth: tls.VerifyClientCertIfGiven}
	if own != nil {
		config.Certificates = []tls.Certificate{own.Certificate}
	}
	return config
}

// handshake connects the two as if the client had dialled host.
func handshake(t *testing.T, client, server *tls.Config, host string) error {
	t.Helper()
	listener, err := tls.Listen("tcp", "127.0.0.1:0", server)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	served := make(chan error, 1)
	go func() {
		conn, err := listener.Accept()
		if err == nil {
			err = conn.(*tls.Conn).Handshake()
			conn.Close()
		}
		served <- err
	}()
	if client = client.Clone(); client.ServerName == "" {
		client.ServerName = host
	}
	conn, err := tls.Dial("tcp", listener.Addr().String(), client)
	if err == nil {
		defer conn.Close()
	}
	return errors.Join(err, <-served)
}

func replaceFile(t *testing.T, path, with string) {
	t.Helper()
	contents, err := os.ReadFile(with)
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, path, contents)
}

func TestGRPCVerifiesClients(t *testing.T) {
	ca, stranger := issue(t, nil, "ca"), issue(t, nil, "ca")
	server := issue(t, ca, "gate")
	flags := " --tls-cert " + server.cert + " --tls-key " + server.key
	mutual := flags + " --tls-client-ca " + ca.cert
	for _, test := range []struct {
		name, line string
		client     *identity
		ok         bool
	}{
		{"no client CA", flags, nil, true},
		{"no certificate", mutual, nil, false},
		{"any name", mutual, issue(t, ca, "other"), true},
		{"another CA", mutual, issue(t, stranger, "envoy"), false},
		{"for servers only", mutual, issue(t, ca, "envoy", x509.ExtKeyUsageServerAuth), false},
		{"the SAN", "GRPC_CLIENT_TLS_SAN=envoy" + mutual, issue(t, ca, "envoy"), true},
		{"another SAN", "GRPC_CLIENT_TLS_SAN=envoy" + mutual, issue(t, ca, "other"), false},
	} {
		if err := handshake(t, peer(ca, test.client), mustLoad(t, test.line).Listen.GRPCTLS, "gate"); (err == nil) != test.ok {
			t.Errorf("%s: %v", test.name, err)
		}
	}
}

func TestClientsVerifyServers(t *testing.T) {
	ca, stranger := issue(t, nil, "ca"), issue(t, nil, "ca")
	trust := "REDIS_TLS_CACERT=" + ca.cert + " CONFIG_GRPC_XDS_SERVER_USE_TLS=true CONFIG_GRPC_XDS_SERVER_TLS_CACERT=" + ca.cert
	const lax = "REDIS_TLS_SKIP_HOSTNAME_VERIFICATION=true CONFIG_GRPC_XDS_SERVER_TLS_SAN=other"
	for _, test := range []struct {
		variables, host string
		server          *identity
		ok              bool
	}{
		{trust, "h", issue(t, ca, "h"), true},
		{trust, "h", issue(t, ca, "other"), false},
		{trust, "h", issue(t, stranger, "h"), false},
		{trust, "h", issue(t, ca, "h", x509.ExtKeyUsageClientAuth), false},
		{trust, "127.0.0.1", issue(t, ca, "127.0.0.1"), true},
		{trust, "127.0.0.1", issue(t, ca, "127.0.0.2"), false},
		{trust + " " + lax, "h", issue(t, ca, "other"), true},
		{trust + " " + lax, "h", issue(t, stranger, "other"), false},
		{"CONFIG_GRPC_XDS_SERVER_USE_TLS=true", "h", issue(t, ca, "h"), false},
	} {
		s := mustLoad(t, test.variables+" --store rediss://"+test.host+" --xds "+test.host+":1")
		for name, client := range map[string]*tls.Config{"store": s.Store.TLS, "xDS": s.Rules.XDS.TLS} {
			if err := handshake(t, client, peer(ca, test.server), test.host); (err == nil) != test.ok {
				t.Errorf("%s at %s with a certificate for %s: %v", name, test.host, test.server.Leaf.Subject, err)
			}
		}
	}
}

func TestRotation(t *testing.T) {
	var logged strings.Builder
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&logged, nil)))

	oldCA, newCA := issue(t, nil, "old"), issue(t, nil, "new")
	own, renewed := issue(t, oldCA, "h"), issue(t, newCA, "h")
	s := mustLoad(t, withFiles(allTLS, own, oldCA)+" --store rediss://h --xds h:1")
	check := func(when string, ca *identity, ok bool) {
		t.Helper()
		other := peer(ca, issue(t, ca, "h"))
		other.ClientAuth = tls.RequireAndVerifyClientCert
		for name, err := range map[string]error{
			"gRPC":  handshake(t, other, s.Listen.GRPCTLS, "h"),
			"store": handshake(t, s.Store.TLS, other, "h"),
			"xDS":   handshake(t, s.Rules.XDS.TLS, other, "h"),
		} {
			if (err == nil) != ok {
				t.Errorf("%s, %s with %s: %v", when, name, ca.Leaf.Subject, err)
			}
		}
	}
	check("at first", oldCA, true)
	check("at first", newCA, false)

	replaceFile(t, own.cert, renewed.cert)
	writeFile(t, oldCA.cert, nil)
	check("halfway", oldCA, true)
	check("still halfway", oldCA, true)
	if n := strings.Count(logged.String(), "keeping the previous"); n != 6 {
		t.Errorf("want a warning for each of three pairs and three authorities, got:\n%s", &logged)
	}

	replaceFile(t, own.key, renewed.key)
	replaceFile(t, oldCA.cert, newCA.cert)
	check("afterwards", newCA, true)
	check("afterwards", oldCA, false)
}

const allTLS = `
	GRPC_SERVER_USE_TLS=true GRPC_SERVER_TLS_CERT=$cert GRPC_SERVER_TLS_KEY=$key GRPC_CLIENT_TLS_CACERT=$ca
	REDIS_TLS_CLIENT_CERT=$cert REDIS_TLS_CLIENT_KEY=$key REDIS_TLS_CACERT=$ca
	CONFIG_GRPC_XDS_SERVER_USE_TLS=true CONFIG_GRPC_XDS_SERVER_TLS_CACERT=$ca
	CONFIG_GRPC_XDS_CLIENT_TLS_CERT=$cert CONFIG_GRPC_XDS_CLIENT_TLS_KEY=$key`

func withFiles(line string, own, ca *identity) string {
	return strings.NewReplacer("$cert", own.cert, "$key", own.key, "$ca", ca.cert).Replace(line)
}
