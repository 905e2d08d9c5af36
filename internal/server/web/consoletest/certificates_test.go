package consoletest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// writeCertificate writes path.crt and path.key, self-signed and for loopback, and returns the former.
func writeCertificate(t *testing.T, path string, usage x509.ExtKeyUsage) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: filepath.Base(path)}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), ExtKeyUsage: []x509.ExtKeyUsage{usage},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	certificate := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	replaceFile(t, path+".crt", certificate)
	replaceFile(t, path+".key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})))
	return certificate
}

// withSeparateCertificates configures a TLS port that asks clients for a certificate, and does not
// accept the server's own as one.
func withSeparateCertificates(t *testing.T) func(*Config) {
	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	trusted := writeCertificate(t, file("server"), x509.ExtKeyUsageServerAuth) +
		writeCertificate(t, file("client"), x509.ExtKeyUsageClientAuth)
	replaceFile(t, file("ca.crt"), trusted)
	return func(c *Config) {
		c.TLSPort, c.TLS = testenv.FreePort(t), config.TLSOptions{
			CertFile: file("server.crt"), KeyFile: file("server.key"),
			ClientCertFile: file("client.crt"), ClientKeyFile: file("client.key"),
			CACertFile: file("ca.crt"), AuthClients: "yes",
		}
	}
}
