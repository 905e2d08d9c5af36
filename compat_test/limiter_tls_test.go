package compat_test

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/realredis"
	"github.com/cellserver/cellserver/internal/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// TestLimiterTLS connects with and without a client certificate. In a cluster, the Limiter must
// find the TLS ports of the other nodes.
func TestLimiterTLS(t *testing.T) {
	t.Parallel()
	files := makeCertificates(t)
	roots := rootsOf(t, files)
	identity, identityFile := makeClientCertificate(t)
	for name, nodes := range map[string]int{"single": 1, "cluster": clusterMasters} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, address := startTLSStore(t, nodes, append(passwordArguments(),
				"--tls-cert-file", files.certificate, "--tls-key-file", files.key,
				"--tls-ca-cert-file", identityFile, "--tls-auth-clients", "no"))
			url := storeURL("rediss", "", storePassword, address)
			anonymous := &tls.Config{RootCAs: roots}
			useEveryFeature(t, limiter.Config{URL: url, TLS: anonymous})
			useEveryFeature(t, limiter.Config{URL: storeURL("redis", "", storePassword, address), TLS: anonymous})
			wantNoAccess(t, limiter.Config{URL: url}, "certificate")
			wantNoAccess(t, limiter.Config{URL: url, TLS: &tls.Config{RootCAs: roots, ServerName: "other"}}, "certificate")

			for _, n := range s {
				n.do(t, "CONFIG", "SET", "tls-auth-clients", "yes")
			}
			mutual := &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{identity}}
			useEveryFeature(t, limiter.Config{URL: url, TLS: mutual})
			wantNoAccess(t, limiter.Config{URL: url, TLS: anonymous}, "") // an alert or a reset
		})
	}
}

// TestLimiterSentinelOverTLS also gives the Sentinel a user of its own.
func TestLimiterSentinelOverTLS(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	files := makeCertificates(t)
	_, master := startTLSStore(t, 1, append(passwordArguments(),
		"--tls-cert-file", files.certificate, "--tls-key-file", files.key, "--tls-auth-clients", "no"))
	port := testenv.FreePort(t)
	realredis.StartSentinel(t,
		fmt.Sprint("tls-port ", port), "tls-replication yes", "tls-auth-clients no",
		"tls-cert-file "+files.certificate, "tls-key-file "+files.key, "tls-ca-cert-file "+files.authority,
		"user default on >unknown +@all allchannels", "user watcher on >"+sentinelPassword+" +@all allchannels",
		fmt.Sprintf("sentinel monitor %s %s 1", monitored, strings.Replace(master, ":", " ", 1)),
		fmt.Sprintf("sentinel auth-pass %s %s", monitored, storePassword),
	)
	url := storeURL("rediss", "", storePassword, testenv.Address(port)) +
		"?master_set=" + monitored + "&sentinel_username=watcher&sentinel_password=" + sentinelPassword
	useEveryFeature(t, limiter.Config{URL: url, TLS: &tls.Config{RootCAs: rootsOf(t, files)}})
	wantNoAccess(t, limiter.Config{URL: url}, "certificate")
}

func rootsOf(t *testing.T, files certificates) *x509.CertPool {
	t.Helper()
	authority, err := os.ReadFile(files.authority)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	return roots
}

// startTLSStore starts one server or a cluster, and returns the TLS address of a node.
func startTLSStore(t *testing.T, nodes int, arguments []string) (s limiterStore, address string) {
	t.Helper()
	start := startStoreNode
	if nodes > 1 {
		start = startClusterNode
	}
	for range nodes {
		port := testenv.FreePort(t)
		address = testenv.Address(port)
		s = append(s, start(t, testenv.FreePort(t), append(arguments, "--tls-port", fmt.Sprint(port))...))
	}
	if nodes > 1 {
		s.formCluster(t)
	}
	return s, address
}

// makeClientCertificate returns a self-signed certificate, and a file by which a server trusts it.
func makeClientCertificate(t testing.TB) (tls.Certificate, string) {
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
