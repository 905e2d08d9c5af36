package cellgate_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/envoyproxy/go-control-plane/pkg/cache/types"
	"github.com/envoyproxy/go-control-plane/pkg/cache/v3"
	"github.com/envoyproxy/go-control-plane/pkg/resource/v3"
	xdsserver "github.com/envoyproxy/go-control-plane/pkg/server/v3"
	configv3 "github.com/envoyproxy/go-control-plane/ratelimit/config/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// A clientIdentity is a self-signed client certificate, in memory and in files.
type clientIdentity struct {
	tls.Certificate
	certificateFile, keyFile string
}

func makeClientIdentity(t *testing.T) clientIdentity {
	t.Helper()
	certificate, certificateFile := harness.MakeClientCertificate(t)
	key, err := x509.MarshalPKCS8PrivateKey(certificate.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	keyFile := filepath.Join(t.TempDir(), "client.key")
	if err := os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600); err != nil {
		t.Fatal(err)
	}
	return clientIdentity{certificate, certificateFile, keyFile}
}

// tlsClient returns a client that trusts the authority of files, and shows the certificates.
func tlsClient(t *testing.T, g *harness.Gate, files harness.Certificates, shown ...tls.Certificate) gateClient {
	t.Helper()
	return grpcClientWith(g, credentials.NewTLS(&tls.Config{RootCAs: harness.RootsOf(t, files), Certificates: shown}))
}

func TestCellgateMutualTLS(t *testing.T) {
	t.Parallel()
	files, known, stranger := harness.MakeCertificates(t), makeClientIdentity(t), makeClientIdentity(t)
	g := harness.StartCellgateWithEnv(t, []string{
		"GRPC_SERVER_USE_TLS=true", "GRPC_SERVER_TLS_CERT=" + files.Certificate, "GRPC_SERVER_TLS_KEY=" + files.Key,
		"GRPC_CLIENT_TLS_CACERT=" + known.certificateFile,
	}, "--rules", harness.WriteGateRules(t, yearlyRules(1, "user")))
	for name, client := range map[string]gateClient{
		"without TLS":                 grpcClient(g),
		"without a certificate":       tlsClient(t, g, files),
		"with an unknown certificate": tlsClient(t, g, files, stranger.Certificate),
	} {
		if _, err := client.call(gateRequest("api", "user=bob")); err == nil {
			t.Errorf("a client %s is served", name)
		}
	}
	tlsClient(t, g, files, known.Certificate).wantVerdicts("+-", "user=bob")
}

func TestCellgateStoreAccess(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	files, identity := harness.MakeCertificates(t), makeClientIdentity(t)
	const password = "the/right/secret@100%" // a colon would end a user's name
	store, address := harness.StartTLSStore(t, 1, []string{
		"--requirepass", password, "--tls-cert-file", files.Certificate, "--tls-key-file", files.Key,
		"--tls-ca-cert-file", identity.certificateFile, "--tls-auth-clients", "yes",
	})
	store[0].Do(t, "ACL", "SETUSER", harness.AppUser, "on", ">"+harness.AppPassword, "~gate:*", "+@all")
	for auth, works := range map[string]bool{password: true, harness.AppUser + ":" + harness.AppPassword: true, "wrong-secret": false} {
		environment := []string{
			"REDIS_SOCKET_TYPE=tcp", "REDIS_URL=" + address, "REDIS_AUTH=" + auth,
			"REDIS_TLS=true", "REDIS_TLS_CACERT=" + files.Authority,
			"REDIS_TLS_CLIENT_CERT=" + identity.certificateFile, "REDIS_TLS_CLIENT_KEY=" + identity.keyFile,
			"LOG_LEVEL=debug",
		}
		rules, descriptor := "--rules="+harness.WriteGateRules(t, failureModeRules), "closed="+harness.NewIdentity()
		var g *harness.Gate
		if works {
			g = harness.StartCellgateWithEnv(t, environment, rules, harness.LongStoreTimeout)
			grpcClient(g).wantVerdicts("++-", descriptor)
		} else if g = harness.LaunchGate(t, harness.CellgateBinary(t), environment, rules, harness.LongStoreTimeout); g.ExitCode() != 1 {
			t.Errorf("with a wrong password, got exit code %d, want 1", g.ExitCode())
		}
		explained, _ := harness.Explain(t, environment, rules, "--usage", descriptor)
		if strings.Contains(explained, "2 of 2 used") != works {
			t.Errorf("explain says %s", explained)
		}
		if strings.Contains(g.Log()+explained, harness.SecretWord) {
			t.Error("the log has the password")
		}
	}
}

// startManagementServer serves a cache by ADS with mutual TLS, as Envoy Gateway does.
func startManagementServer(t *testing.T, files harness.Certificates, client clientIdentity) (cache.SnapshotCache, string) {
	t.Helper()
	certificate, err := tls.LoadX509KeyPair(files.Certificate, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(&tls.Config{
		Certificates: []tls.Certificate{certificate},
		ClientAuth:   tls.RequireAndVerifyClientCert,
		ClientCAs:    harness.RootsOf(t, harness.Certificates{Authority: client.certificateFile}),
	})))
	snapshots := cache.NewSnapshotCache(false, cache.IDHash{}, nil)
	discoveryv3.RegisterAggregatedDiscoveryServiceServer(server, xdsserver.NewServer(t.Context(), snapshots, nil))
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return snapshots, listener.Addr().String()
}

// TestCellgateUnderEnvoyGateway starts cellgate with the variables of Envoy Gateway's deployment,
// and sends rules of the shape that it makes: one for a route, nested in one for the route's name.
func TestCellgateUnderEnvoyGateway(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const node, domain, route = "envoy-ratelimit", "default/eg/http", "httproute/default/backend/rule/0/match/0/*"
	files, identity := harness.MakeCertificates(t), makeClientIdentity(t)
	snapshots, management := startManagementServer(t, files, identity)
	prometheus := testenv.Address(testenv.FreePort(t))
	g := harness.StartCellgateWithEnv(t, []string{
		"RUNTIME_ROOT=" + filepath.Join(t.TempDir(), "absent"), "RUNTIME_SUBDIRECTORY=ratelimit",
		"RUNTIME_IGNOREDOTFILES=true", "RUNTIME_WATCH_ROOT=false", "LOG_LEVEL=info", "USE_STATSD=false",
		"CONFIG_TYPE=GRPC_XDS_SOTW", "CONFIG_GRPC_XDS_SERVER_URL=" + management, "CONFIG_GRPC_XDS_NODE_ID=" + node,
		"GRPC_SERVER_USE_TLS=true", "GRPC_SERVER_TLS_CERT=" + files.Certificate, "GRPC_SERVER_TLS_KEY=" + files.Key,
		"GRPC_SERVER_TLS_CA_CERT=" + files.Authority,
		"CONFIG_GRPC_XDS_SERVER_USE_TLS=true", "CONFIG_GRPC_XDS_SERVER_TLS_CACERT=" + files.Authority,
		"CONFIG_GRPC_XDS_CLIENT_TLS_CERT=" + identity.certificateFile, "CONFIG_GRPC_XDS_CLIENT_TLS_KEY=" + identity.keyFile,
		"FORCE_START_WITHOUT_INITIAL_CONFIG=true",
		"REDIS_SOCKET_TYPE=tcp", "REDIS_URL=" + harness.StartSingleStore(t)[0].Address,
		"USE_PROMETHEUS=true", "PROMETHEUS_ADDR=" + prometheus,
		"PROMETHEUS_MAPPER_YAML=" + harness.WriteGateRules(t, "mappings: []\n"),
	}, harness.LongStoreTimeout)
	if code := g.Health(); code != http.StatusOK {
		t.Errorf("before the first rules, /healthcheck answers %d", code)
	}

	client := tlsClient(t, g, files)
	publish := func(version string, count uint32) {
		snapshot, err := cache.NewSnapshot(version, map[resource.Type][]types.Resource{
			resource.RateLimitConfigType: {&configv3.RateLimitConfig{
				Name: domain, Domain: domain,
				Descriptors: []*configv3.RateLimitDescriptor{{
					Key: route, Value: route,
					Descriptors: []*configv3.RateLimitDescriptor{{
						Key:       "rule-0-match-0",
						RateLimit: &configv3.RateLimitPolicy{Unit: configv3.RateLimitUnit_YEAR, RequestsPerUnit: count},
					}},
				}},
			}},
		})
		if err == nil {
			err = snapshots.SetSnapshot(t.Context(), node, snapshot)
		}
		if err != nil {
			t.Fatal(err)
		}
		harness.WaitFor(t, "version "+version+" holds", func() bool {
			response, err := client.call(gateRequest(domain, route+"="+route+",rule-0-match-0=probe"))
			return err == nil && response.GetStatuses()[0].GetCurrentLimit().GetRequestsPerUnit() == count
		})
	}
	wantCodes := func(want ...string) {
		for _, code := range want {
			response, err := client.call(gateRequest(domain, route+"="+route+",rule-0-match-0=bob"))
			if response.GetOverallCode().String() != code {
				t.Errorf("got %v, %v, want %s", response, err, code)
			}
		}
	}
	publish("1", 2)
	wantCodes("OK", "OK", "OVER_LIMIT")
	publish("2", 3)
	wantCodes("OK", "OVER_LIMIT")
	const series = `ratelimit_service_rate_limit_over_limit{domain="` + domain
	if _, text := harness.AskGate(http.MethodGet, "http://"+prometheus+"/metrics", ""); !strings.Contains(text, series) {
		t.Errorf("PROMETHEUS_ADDR serves no %s:\n%s", series, text)
	}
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
			seed, files := harness.MakeCertificatesFor(t, "localhost", other), harness.MakeCertificatesFor(t, test.name, test.address)
			_, master := harness.StartTLSStore(t, 1, []string{
				"--tls-cert-file", files.Certificate, "--tls-key-file", files.Key, "--tls-auth-clients", "no",
			})
			authorities := filepath.Join(t.TempDir(), "authorities.pem")
			first, _ := os.ReadFile(seed.Authority)
			second, _ := os.ReadFile(files.Authority)
			if err := os.WriteFile(authorities, append(first, second...), 0o600); err != nil {
				t.Fatal(err)
			}
			port := testenv.FreePort(t)
			realredis.StartSentinel(t, fmt.Sprint("tls-port ", port), "tls-replication yes", "tls-auth-clients no",
				"tls-cert-file "+seed.Certificate, "tls-key-file "+seed.Key, "tls-ca-cert-file "+authorities,
				fmt.Sprintf("sentinel monitor %s %s 1", harness.Monitored, strings.Replace(master, ":", " ", 1)))
			url := fmt.Sprintf("rediss://localhost:%d?master_set=%s", port, harness.Monitored)
			config := limiter.Config{URL: url, TLS: &tls.Config{RootCAs: harness.RootsOf(t, harness.Certificates{Authority: authorities})}}
			environment := []string{"REDIS_TLS_CACERT=" + authorities}
			flags := []string{"--store", url, "--rules", harness.WriteGateRules(t, failureModeRules), harness.LongStoreTimeout}
			if name == "by neither" {
				harness.WantNoAccess(t, config, "certificate is valid for")
				g := harness.LaunchGate(t, harness.CellgateBinary(t), environment, flags...)
				if g.Logs("certificate is valid for"); g.ExitCode() != 1 {
					t.Errorf("got exit code %d, want 1", g.ExitCode())
				}
				return
			}
			harness.OpenLimiter(t, config).AwaitStore(t)
			grpcClient(harness.StartCellgateWithEnv(t, environment, flags...)).awaitStore()
		})
	}
}
