package compat_test

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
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

// TestTLSToAnAnnouncedAddress: a Sentinel that the URL calls localhost announces 127.0.0.1, and the
// certificate of the master may be for either.
func TestTLSToAnAnnouncedAddress(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	loopback, other := net.IPv4(127, 0, 0, 1), net.IPv4(192, 0, 2, 1)
	for name, test := range map[string]struct {
		name    string
		address net.IP
	}{"by name": {"localhost", other}, "by address": {"master.test", loopback}, "by neither": {"master.test", other}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			seed, files := makeCertificatesFor(t, "localhost", other), makeCertificatesFor(t, test.name, test.address)
			_, master := startTLSStore(t, 1, []string{
				"--tls-cert-file", files.certificate, "--tls-key-file", files.key, "--tls-auth-clients", "no",
			})
			authorities := filepath.Join(t.TempDir(), "authorities.pem")
			first, _ := os.ReadFile(seed.authority)
			second, _ := os.ReadFile(files.authority)
			if err := os.WriteFile(authorities, append(first, second...), 0o600); err != nil {
				t.Fatal(err)
			}
			port := testenv.FreePort(t)
			realredis.StartSentinel(t, fmt.Sprint("tls-port ", port), "tls-replication yes", "tls-auth-clients no",
				"tls-cert-file "+seed.certificate, "tls-key-file "+seed.key, "tls-ca-cert-file "+authorities,
				fmt.Sprintf("sentinel monitor %s %s 1", monitored, strings.Replace(master, ":", " ", 1)))
			url := fmt.Sprintf("rediss://localhost:%d?master_set=%s", port, monitored)
			config := limiter.Config{URL: url, TLS: &tls.Config{RootCAs: rootsOf(t, certificates{authority: authorities})}}
			g := startCellgateWithEnv(t, []string{"REDIS_TLS_CACERT=" + authorities},
				"--store", url, "--rules", writeGateRules(t, failureModeRules), longStoreTimeout)
			if name == "by neither" {
				wantNoAccess(t, config, "certificate is valid for")
				g.client().wantVerdicts("---", "closed=a")
				return
			}
			openLimiter(t, config).awaitStore(t)
			g.client().awaitStore()
		})
	}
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
