package storeconn

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestCertificateOfAnAnnouncedName(t *testing.T) {
	server := httptest.NewTLSServer(nil) // with a certificate for example.com, but not for localhost
	defer server.Close()
	trusted := x509.NewCertPool()
	trusted.AddCert(server.Certificate())
	node := strings.Replace(server.Listener.Addr().String(), "127.0.0.1", "localhost", 1)
	for _, row := range []struct {
		seeds    []string // only node is dialed
		roots    *x509.CertPool
		connects bool
	}{
		{[]string{"example.com:1"}, trusted, true},
		{[]string{"example.com:1"}, x509.NewCertPool(), false},
		{[]string{"other.test:1"}, trusted, false},
		{[]string{"example.com:1", node}, trusted, false},
	} {
		target := Target{Network: "tcp", TLS: true, Addrs: row.seeds}
		conn, err := target.dialNode(t.Context(), &net.Dialer{}, node, &tls.Config{RootCAs: row.roots})
		if (err == nil) != row.connects {
			t.Errorf("%q: %v", row.seeds, err)
		}
		if err == nil {
			conn.Close()
		}
	}
}
