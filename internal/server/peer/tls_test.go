package peer

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/network"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/sys/bounded"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// writeCertificate writes a self-signed certificate and its key to name.pem in dir.
func writeCertificate(t *testing.T, c *config.Config, name string) {
	t.Helper()
	public, private, keyErr := ed25519.GenerateKey(nil)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour)}
	certificate, signErr := x509.CreateCertificate(rand.Reader, template, template, public, private)
	key, encodeErr := x509.MarshalPKCS8PrivateKey(private)
	text := slices.Concat(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	if err := errors.Join(keyErr, signErr, encodeErr, os.WriteFile(c.Path(name+".pem"), text, 0o600)); err != nil {
		t.Fatal(err)
	}
}

// tlsConfig returns a configuration that presents and trusts server.pem. dir also has client.pem,
// encrypted.pem, the file large, and the folder nested, which has only a folder.
func tlsConfig(t *testing.T, lines string) *config.Config {
	t.Helper()
	c := unittest.Config(t, "tls-cert-file server.pem", "tls-key-file server.pem", "tls-ca-cert-file server.pem", lines)
	writeCertificate(t, c, "server")
	writeCertificate(t, c, "client")
	encrypted := pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY"})
	if err := errors.Join(os.WriteFile(c.Path("encrypted.pem"), encrypted, 0o600), os.MkdirAll(c.Path("nested/folder"), 0o700)); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.WriteFile(c.Path("large"), nil, 0o600), os.Truncate(c.Path("large"), bounded.MaxPEMBytes+1)); err != nil {
		t.Fatal(err)
	}
	return c
}

const withClientCertificate = "tls-client-cert-file client.pem\ntls-client-key-file client.pem\n"

func load(c *config.Config) (*tls.Config, error) {
	options := TLSOptions(c)
	return LoadTLS(&options)
}

func TestLoadTLS(t *testing.T) {
	for lines, want := range map[string]string{
		"":                                "versions 303-0, ciphers [], RequireAndVerifyClientCert, tickets true",
		"tls-protocols TLSv1.2":           "versions 303-303,",
		"tls-protocols tlsv1.3":           "versions 304-304,",
		`tls-protocols "TLSv1.3 TLSv1.2"`: "versions 303-304,",
		"tls-ciphers ECDHE-RSA-AES128-GCM-SHA256": "ciphers [c02f]",
		"tls-session-caching no":                  "tickets false",
		"tls-auth-clients optional":               "VerifyClientCertIfGiven",

		"tls-ca-cert-file ''\ntls-auth-clients no":    "NoClientCert",
		"tls-ca-cert-file ''\ntls-ca-cert-dir .":      "RequireAndVerifyClientCert", // other files are ignored
		"tls-ca-cert-file ''\ntls-ca-cert-dir nested": "tls-ca-cert-dir: no files in",

		"tls-cert-file ''":               "no tls-cert-file configured",
		"tls-key-file ''":                "no tls-key-file configured",
		"tls-key-file client.pem":        "tls-cert-file or tls-key-file: ",
		"tls-ca-cert-file ''":            "either tls-ca-cert-file or tls-ca-cert-dir must be specified",
		"tls-ca-cert-file missing":       "tls-ca-cert-file or tls-ca-cert-dir: ",
		"tls-ca-cert-file encrypted.pem": "tls-ca-cert-file: no certificate in",
		"tls-ca-cert-file large":         "large: larger than the maximum of 8 MiB",
		"tls-key-file large":             "large: larger than the maximum of 8 MiB",
		"tls-ciphers RC4-SHA":            "tls-ciphers: RC4-SHA is not supported",
		"tls-protocols TLSv1.1":          "tls-protocols: TLSv1.1 is not TLSv1.2 or TLSv1.3",
	} {
		s, err := load(tlsConfig(t, lines))
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("versions %x-%x, ciphers %x, %v, tickets %v",
				s.MinVersion, s.MaxVersion, s.CipherSuites, s.ClientAuth, !s.SessionTicketsDisabled)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", lines, got, want)
		}
	}
}

func TestDialServerOverTLS(t *testing.T) {
	for _, row := range []struct{ lines, presented, err string }{
		{"", "server", "<nil>"}, // although the certificate does not name the address
		{"tls-auth-clients no", "server", "<nil>"},
		{withClientCertificate, "client", "<nil>"},
		{"tls-client-cert-file client.pem", "server", "<nil>"},
		{"tls-ca-cert-file client.pem\ntls-auth-clients no", "", "TLS: x509: certificate signed by unknown authority"},
	} {
		c := tlsConfig(t, row.lines)
		settings, err := load(c)
		if err != nil {
			t.Fatal(err)
		}
		settings.ClientAuth, settings.ClientCAs = tls.RequireAnyClientCert, nil
		presented := make(chan string, 1)
		port := serve(t, settings, func(conn net.Conn) {
			defer close(presented)
			if secured := conn.(*tls.Conn); secured.Handshake() == nil {
				presented <- secured.ConnectionState().PeerCertificates[0].Subject.CommonName
			}
		})
		conn, err := DialServer(t.Context(), network.OS{}, c, testenv.Address(port), true)
		if fmt.Sprint(err) != row.err {
			t.Fatalf("%+v: %v", row, err)
		}
		if got := <-presented; got != row.presented {
			t.Errorf("%+v: the server saw %q", row, got)
		}
		if err == nil {
			conn.Close()
		}
	}
}

func TestPingPresentsTheCertificateThatIsAccepted(t *testing.T) {
	for _, trusted := range []string{"server.pem", "client.pem"} {
		c := tlsConfig(t, withClientCertificate+"port 0\nbind 127.0.0.1\ntls-ca-cert-file "+trusted)
		settings, err := load(c)
		if err != nil {
			t.Fatal(err)
		}
		handle, _ := script("+PONG", "+PONG")
		c.TLSPort = serve(t, settings, handle)
		if err := Ping(c, ""); err != nil {
			t.Errorf("trusting %s: %v", trusted, err)
		}
	}
}

func TestCheckOutgoing(t *testing.T) {
	const encrypted = withClientCertificate + "tls-client-key-file encrypted.pem\n"
	for _, row := range []struct{ lines, warning, err string }{
		{withClientCertificate + "bind-source-addr 127.0.0.1", "", "<nil>"},
		{"bind-source-addr localhost", `bind-source-addr "localhost" is not an IP address of this machine`, "<nil>"},
		{"tls-client-key-file client.pem", "take effect only together", "<nil>"},
		{encrypted, "tls-replication and tls-cluster cannot be turned on", "<nil>"},
		{encrypted + "tls-replication yes", "", "does not read encrypted keys"},
		{encrypted + "tls-cluster yes", "", "does not read encrypted keys"},
	} {
		log, logged := unittest.Log(t)
		err := CheckOutgoing(tlsConfig(t, row.lines), log)
		if text := logged(); !strings.Contains(fmt.Sprint(err), row.err) || !strings.Contains(text, row.warning) || row.warning == "" && text != "" {
			t.Errorf("%+v: %v, logged %q", row, err, text)
		}
	}
}
