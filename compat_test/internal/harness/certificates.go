package harness

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Certificates are files in PEM: an authority's certificate, and the certificate and key of a server on loopback.
type Certificates struct{ Authority, Certificate, Key string }

// MakeCertificates creates certificates that are valid for an hour.
func MakeCertificates(t testing.TB) Certificates {
	t.Helper()
	return MakeCertificatesFor(t, "localhost", net.IPv4(127, 0, 0, 1))
}

// MakeCertificatesFor is MakeCertificates for a server with the given name and address.
func MakeCertificatesFor(t testing.TB, name string, address net.IP) Certificates {
	t.Helper()
	folder := t.TempDir()
	write := func(name, kind string, content []byte) string {
		path := filepath.Join(folder, name)
		if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: content}), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	template := func(name string) *x509.Certificate {
		return &x509.Certificate{
			SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: name},
			NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), BasicConstraintsValid: true,
		}
	}
	authority, server := template("authority"), template("server")
	authority.IsCA, authority.KeyUsage = true, x509.KeyUsageCertSign
	authority.SubjectKeyId = []byte("authority") // Python rejects a certificate that does not name its issuer's key
	server.KeyUsage, server.ExtKeyUsage = x509.KeyUsageDigitalSignature, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	server.DNSNames, server.IPAddresses = []string{name}, []net.IP{address}
	authorityKey, serverKey := newKey(t), newKey(t)
	sign := func(certificate *x509.Certificate, key *ecdsa.PrivateKey) []byte {
		content, err := x509.CreateCertificate(rand.Reader, certificate, authority, &key.PublicKey, authorityKey)
		if err != nil {
			t.Fatal(err)
		}
		return content
	}
	encodedKey, err := x509.MarshalPKCS8PrivateKey(serverKey)
	if err != nil {
		t.Fatal(err)
	}
	return Certificates{
		Authority:   write("authority.pem", "CERTIFICATE", sign(authority, authorityKey)),
		Certificate: write("server.pem", "CERTIFICATE", sign(server, serverKey)),
		Key:         write("server.key", "PRIVATE KEY", encodedKey),
	}
}

func newKey(t testing.TB) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// RootsOf returns a pool with the authority of the certificates.
func RootsOf(t *testing.T, files Certificates) *x509.CertPool {
	t.Helper()
	authority, err := os.ReadFile(files.Authority)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	return roots
}

// MakeClientCertificate returns a self-signed certificate, and a file by which a server trusts it.
func MakeClientCertificate(t testing.TB) (tls.Certificate, string) {
	t.Helper()
	key := newKey(t)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	template.Subject.CommonName = "client"
	content, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "client.pem")
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: content}), 0o600); err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{content}, PrivateKey: key}, path
}
