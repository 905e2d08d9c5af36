package xds

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestAcceptsAndRejects(t *testing.T) {
	listener := listen(t, "tcp", "127.0.0.1:0")
	m := serve(t, listener)
	c := subscribe(t, settings.XDS{
		Address: listener.Addr().String(), Headers: map[string]string{"x-token": "t"}, NodeMetadata: map[string]any{"zone": "z"},
	})
	if got := next(t, m.headers).Get("x-token"); !slices.Equal(got, []string{"t"}) {
		t.Errorf("the header is %q", got)
	}
	if first := next(t, m.requests); first.Node.Metadata.AsMap()["zone"] != "z" || len(first.ResourceNames) > 0 {
		t.Errorf("the first request is %v", first)
	}
	// answer passes over repetitions of the last NACK.
	var last string
	answer := func(version, detail string) {
		t.Helper()
		request := next(t, m.requests)
		for last != "" && request.ErrorDetail.GetMessage() == last {
			request = next(t, m.requests)
		}
		last = request.ErrorDetail.GetMessage()
		if request.VersionInfo != version || request.ResponseNonce == "" || (last == "") != (detail == "") || !strings.Contains(last, detail) {
			t.Fatalf("got %v, want version %q and detail %q", request, version, detail)
		}
	}

	m.publish(t, "1", hourly("x", "a"), hourly("y", "b"))
	c.wantApplied(t, "a b")
	answer("1", "")

	m.publish(t, "2", hourly("x", "a"), hourly("nameless", ""))
	c.wantApplied(t, "error: nameless")
	answer("1", "no domain")
	next(t, m.requests) // the cache has sent the same again, and apply must not see it

	m.publish(t, "3", hourly("x", "twice"), hourly("y", "twice"))
	c.wantApplied(t, "error: y")
	answer("1", "twice")

	m.publish(t, "4", hourly("y", "b"))
	c.wantApplied(t, "b")
	answer("4", "")

	m.publish(t, "5")
	c.wantApplied(t, "")
	answer("5", "")
}

func TestOutage(t *testing.T) {
	address := testenv.Address(testenv.FreePort(t))
	c := subscribe(t, settings.XDS{Address: "dns:///" + address})
	for _, domain := range []string{"first", "second"} {
		c.wantLogged(t, "level=WARN")
		c.wantLogged(t, "level=DEBUG")

		// A server that has restarted counts its versions anew.
		m := serve(t, listen(t, "tcp", address))
		m.publish(t, "1", hourly("x", domain))
		c.wantApplied(t, domain)
		line := next(t, c.logged)
		for strings.Contains(line, "level=DEBUG") {
			line = next(t, c.logged)
		}
		if !strings.Contains(line, "available again") {
			t.Fatalf("logged %q", line)
		}
		m.Stop()
	}
}

func TestMessageSize(t *testing.T) {
	t.Chdir(t.TempDir()) // the path of a socket must be short
	m := serve(t, listen(t, "unix", "socket"))
	large := hourly("x", "a")
	large.Descriptors[0].Metadata, _ = structpb.NewStruct(map[string]any{"note": strings.Repeat("v", 5<<20)})
	m.publish(t, "1", large)
	subscribe(t, settings.XDS{Address: "unix:socket"}).wantApplied(t, "a")
	subscribe(t, settings.XDS{Address: "unix:socket", MaxMessageBytes: 1000}).wantLogged(t, "larger than max")
}

func TestMutualTLS(t *testing.T) {
	// One certificate is the authority, the server's and the client's.
	public, private, _ := ed25519.GenerateKey(rand.Reader)
	template := &x509.Certificate{DNSNames: []string{"manager"}, NotAfter: time.Now().Add(time.Hour)}
	certDER, certErr := x509.CreateCertificate(rand.Reader, template, template, public, private)
	keyDER, keyErr := x509.MarshalPKCS8PrivateKey(private)
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})...)
	pair, pairErr := tls.X509KeyPair(text, text)
	file := filepath.Join(t.TempDir(), "pem")
	if err := errors.Join(certErr, keyErr, pairErr, os.WriteFile(file, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(pair.Leaf)

	listener := listen(t, "tcp", "127.0.0.1:0")
	serve(t, listener, grpc.Creds(credentials.NewTLS(&tls.Config{
		Certificates: []tls.Certificate{pair}, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert,
	}))).publish(t, "1", hourly("x", "a"))
	expecting := func(san string) *client {
		s, err := settings.Load([]string{"--xds", listener.Addr().String()}, []string{
			"CONFIG_GRPC_XDS_SERVER_USE_TLS=true", "CONFIG_GRPC_XDS_SERVER_TLS_CACERT=" + file, "CONFIG_GRPC_XDS_SERVER_TLS_SAN=" + san,
			"CONFIG_GRPC_XDS_CLIENT_TLS_CERT=" + file, "CONFIG_GRPC_XDS_CLIENT_TLS_KEY=" + file,
		})
		if err != nil {
			t.Fatal(err)
		}
		return subscribe(t, *s.Rules.XDS)
	}
	expecting("manager").wantApplied(t, "a")
	expecting("other").wantLogged(t, "not other")
	expecting("").wantLogged(t, "127.0.0.1 because")
}

// A scriptedStream gives each of its responses at once, and then ends.
type scriptedStream struct {
	grpc.ClientStream
	responses []*discovery.DiscoveryResponse
	requests  []*discovery.DiscoveryRequest
}

func (s *scriptedStream) Send(request *discovery.DiscoveryRequest) error {
	s.requests = append(s.requests, request)
	return nil
}

func (s *scriptedStream) Recv() (response *discovery.DiscoveryResponse, err error) {
	if len(s.responses) == 0 {
		return nil, io.EOF
	}
	response, s.responses = s.responses[0], s.responses[1:]
	return response, nil
}

func TestRepeatedRejectionsSlowDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stream := &scriptedStream{responses: []*discovery.DiscoveryResponse{{TypeUrl: "another type"}}}
		for range 20 {
			stream.responses = append(stream.responses, &discovery.DiscoveryResponse{TypeUrl: typeURL, VersionInfo: "1"})
		}
		calls := 0
		s := &subscriber{log: slog.New(slog.DiscardHandler), apply: func([]*rules.File, error) error {
			calls++
			return errors.New(strings.Repeat("€", maxDetailBytes))
		}}
		start := time.Now()
		err := s.exchange(context.Background(), stream, nil)
		if elapsed := time.Since(start); calls != 1 || len(stream.requests) != 21 || elapsed < 14*time.Second || elapsed > 19*time.Second {
			t.Errorf("%d calls and %d requests in %v, then %v", calls, len(stream.requests), elapsed, err)
		}
		if detail := stream.requests[20].ErrorDetail.GetMessage(); detail != strings.Repeat("€", maxDetailBytes/3) {
			t.Errorf("the detail has %d bytes", len(detail))
		}
	})
}

func TestBackoff(t *testing.T) {
	plain, jittered := backoff{least: 10, most: 50}, backoff{least: 10, most: 50, jitter: true}
	for range 2 {
		for _, want := range []time.Duration{10, 20, 40, 50, 50} {
			if exact, near := plain.next(), jittered.next(); exact != want || near < want/2 || near > want {
				t.Errorf("got %d and %d, want %d", exact, near, want)
			}
		}
		plain.reset()
		jittered.reset()
	}
}
