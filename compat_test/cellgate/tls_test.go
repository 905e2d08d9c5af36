package compat_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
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

	"github.com/cellserver/cellserver/internal/testenv"
)

// A clientIdentity is a self-signed client certificate, in memory and in files.
type clientIdentity struct {
	tls.Certificate
	certificateFile, keyFile string
}

func makeClientIdentity(t *testing.T) clientIdentity {
	t.Helper()
	certificate, certificateFile := makeClientCertificate(t)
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
func (g *gateProcess) tlsClient(t *testing.T, files certificates, shown ...tls.Certificate) gateClient {
	t.Helper()
	return g.clientWith(credentials.NewTLS(&tls.Config{RootCAs: rootsOf(t, files), Certificates: shown}))
}

func TestCellgateMutualTLS(t *testing.T) {
	t.Parallel()
	files, known, stranger := makeCertificates(t), makeClientIdentity(t), makeClientIdentity(t)
	g := startCellgateWithEnv(t, []string{
		"GRPC_SERVER_USE_TLS=true", "GRPC_SERVER_TLS_CERT=" + files.certificate, "GRPC_SERVER_TLS_KEY=" + files.key,
		"GRPC_CLIENT_TLS_CACERT=" + known.certificateFile,
	}, "--rules", writeGateRules(t, yearlyRules(1, "user")))
	for name, client := range map[string]gateClient{
		"without TLS":                 g.client(),
		"without a certificate":       g.tlsClient(t, files),
		"with an unknown certificate": g.tlsClient(t, files, stranger.Certificate),
	} {
		if _, err := client.call(gateRequest("api", "user=bob")); err == nil {
			t.Errorf("a client %s is served", name)
		}
	}
	g.tlsClient(t, files, known.Certificate).wantVerdicts("+-", "user=bob")
}

func TestCellgateStoreAccess(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	files, identity := makeCertificates(t), makeClientIdentity(t)
	const password = "the/right/secret@100%" // a colon would end a user's name
	store, address := startTLSStore(t, 1, []string{
		"--requirepass", password, "--tls-cert-file", files.certificate, "--tls-key-file", files.key,
		"--tls-ca-cert-file", identity.certificateFile, "--tls-auth-clients", "yes",
	})
	store[0].do(t, "ACL", "SETUSER", appUser, "on", ">"+appPassword, "~gate:*", "+@all")
	for auth, want := range map[string]string{password: "++-", appUser + ":" + appPassword: "++-", "wrong-secret": "---"} {
		environment := []string{
			"REDIS_SOCKET_TYPE=tcp", "REDIS_URL=" + address, "REDIS_AUTH=" + auth,
			"REDIS_TLS=true", "REDIS_TLS_CACERT=" + files.authority,
			"REDIS_TLS_CLIENT_CERT=" + identity.certificateFile, "REDIS_TLS_CLIENT_KEY=" + identity.keyFile,
			"LOG_LEVEL=debug",
		}
		rules, descriptor := "--rules="+writeGateRules(t, failureModeRules), "closed="+newIdentity()
		g := startCellgateWithEnv(t, environment, rules, longStoreTimeout)
		g.client().wantVerdicts(want, descriptor)
		explained, _ := explain(t, environment, rules, "--usage", descriptor)
		if strings.Contains(explained, "2 of 2 used") != (want == "++-") {
			t.Errorf("explain says %s", explained)
		}
		if strings.Contains(g.log()+explained, secretWord) {
			t.Error("the log has the password")
		}
	}
}

// startManagementServer serves a cache by ADS with mutual TLS, as Envoy Gateway does.
func startManagementServer(t *testing.T, files certificates, client clientIdentity) (cache.SnapshotCache, string) {
	t.Helper()
	certificate, err := tls.LoadX509KeyPair(files.certificate, files.key)
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(&tls.Config{
		Certificates: []tls.Certificate{certificate},
		ClientAuth:   tls.RequireAndVerifyClientCert,
		ClientCAs:    rootsOf(t, certificates{authority: client.certificateFile}),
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
	files, identity := makeCertificates(t), makeClientIdentity(t)
	snapshots, management := startManagementServer(t, files, identity)
	prometheus := testenv.Address(testenv.FreePort(t))
	g := startCellgateWithEnv(t, []string{
		"RUNTIME_ROOT=" + filepath.Join(t.TempDir(), "absent"), "RUNTIME_SUBDIRECTORY=ratelimit",
		"RUNTIME_IGNOREDOTFILES=true", "RUNTIME_WATCH_ROOT=false", "LOG_LEVEL=info", "USE_STATSD=false",
		"CONFIG_TYPE=GRPC_XDS_SOTW", "CONFIG_GRPC_XDS_SERVER_URL=" + management, "CONFIG_GRPC_XDS_NODE_ID=" + node,
		"GRPC_SERVER_USE_TLS=true", "GRPC_SERVER_TLS_CERT=" + files.certificate, "GRPC_SERVER_TLS_KEY=" + files.key,
		"GRPC_SERVER_TLS_CA_CERT=" + files.authority,
		"CONFIG_GRPC_XDS_SERVER_USE_TLS=true", "CONFIG_GRPC_XDS_SERVER_TLS_CACERT=" + files.authority,
		"CONFIG_GRPC_XDS_CLIENT_TLS_CERT=" + identity.certificateFile, "CONFIG_GRPC_XDS_CLIENT_TLS_KEY=" + identity.keyFile,
		"FORCE_START_WITHOUT_INITIAL_CONFIG=true",
		"REDIS_SOCKET_TYPE=tcp", "REDIS_URL=" + startSingleStore(t)[0].address,
		"USE_PROMETHEUS=true", "PROMETHEUS_ADDR=" + prometheus,
		"PROMETHEUS_MAPPER_YAML=" + writeGateRules(t, "mappings: []\n"),
	}, longStoreTimeout)
	if code := g.health(); code != http.StatusOK {
		t.Errorf("before the first rules, /healthcheck answers %d", code)
	}

	client := g.tlsClient(t, files)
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
		waitFor(t, "version "+version+" holds", func() bool {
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
	if _, text := askGate(http.MethodGet, "http://"+prometheus+"/metrics", ""); !strings.Contains(text, series) {
		t.Errorf("PROMETHEUS_ADDR serves no %s:\n%s", series, text)
	}
}
