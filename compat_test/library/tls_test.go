package library_test

import (
	"crypto/tls"
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// TestLimiterTLS connects with and without a client certificate. In a cluster, the Limiter must
// find the TLS ports of the other nodes.
func TestLimiterTLS(t *testing.T) {
	t.Parallel()
	files := harness.MakeCertificates(t)
	roots := harness.RootsOf(t, files)
	identity, identityFile := harness.MakeClientCertificate(t)
	for name, nodes := range map[string]int{"single": 1, "cluster": harness.ClusterMasters} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, address := harness.StartTLSStore(t, nodes, append(harness.PasswordArguments(),
				"--tls-cert-file", files.Certificate, "--tls-key-file", files.Key,
				"--tls-ca-cert-file", identityFile, "--tls-auth-clients", "no"))
			url := harness.StoreURL("rediss", "", harness.StorePassword, address)
			anonymous := &tls.Config{RootCAs: roots}
			harness.UseEveryFeature(t, limiter.Config{URL: url, TLS: anonymous})
			harness.UseEveryFeature(t, limiter.Config{URL: harness.StoreURL("redis", "", harness.StorePassword, address), TLS: anonymous})
			harness.WantNoAccess(t, limiter.Config{URL: url}, "certificate")
			harness.WantNoAccess(t, limiter.Config{URL: url, TLS: &tls.Config{RootCAs: roots, ServerName: "other"}}, "certificate")

			for _, n := range s {
				n.Do(t, "CONFIG", "SET", "tls-auth-clients", "yes")
			}
			mutual := &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{identity}}
			harness.UseEveryFeature(t, limiter.Config{URL: url, TLS: mutual})
			harness.WantNoAccess(t, limiter.Config{URL: url, TLS: anonymous}, "") // an alert or a reset
		})
	}
}

// TestLimiterSentinelOverTLS also gives the Sentinel a user of its own.
func TestLimiterSentinelOverTLS(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	files := harness.MakeCertificates(t)
	_, master := harness.StartTLSStore(t, 1, append(harness.PasswordArguments(),
		"--tls-cert-file", files.Certificate, "--tls-key-file", files.Key, "--tls-auth-clients", "no"))
	port := testenv.FreePort(t)
	realredis.StartSentinel(t,
		fmt.Sprint("tls-port ", port), "tls-replication yes", "tls-auth-clients no",
		"tls-cert-file "+files.Certificate, "tls-key-file "+files.Key, "tls-ca-cert-file "+files.Authority,
		"user default on >unknown +@all allchannels", "user watcher on >"+harness.SentinelPassword+" +@all allchannels",
		fmt.Sprintf("sentinel monitor %s %s 1", harness.Monitored, strings.Replace(master, ":", " ", 1)),
		fmt.Sprintf("sentinel auth-pass %s %s", harness.Monitored, harness.StorePassword),
	)
	url := harness.StoreURL("rediss", "", harness.StorePassword, testenv.Address(port)) +
		"?master_set=" + harness.Monitored + "&sentinel_username=watcher&sentinel_password=" + harness.SentinelPassword
	harness.UseEveryFeature(t, limiter.Config{URL: url, TLS: &tls.Config{RootCAs: harness.RootsOf(t, files)}})
	harness.WantNoAccess(t, limiter.Config{URL: url}, "certificate")
}
