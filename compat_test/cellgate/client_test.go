package cellgate_test

import (
	"context"
	"net"
	"strings"
	"testing"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
)

// A gateClient calls ShouldRateLimit on one connection, as Envoy does.
type gateClient struct {
	t    testing.TB
	conn *grpc.ClientConn
}

// grpcClient returns a client without TLS, which is closed with the test.
func grpcClient(g *harness.Gate) gateClient { return grpcClientWith(g, insecure.NewCredentials()) }

func grpcClientWith(g *harness.Gate, transport credentials.TransportCredentials) gateClient {
	g.T.Helper()
	conn, err := grpc.NewClient("passthrough:///"+g.GRPC, grpc.WithTransportCredentials(transport), grpc.WithNoProxy())
	if err != nil {
		g.T.Fatal(err)
	}
	g.T.Cleanup(func() { conn.Close() })
	return gateClient{g.T, conn}
}

// acceptsGRPC reports whether the gRPC port is open.
func acceptsGRPC(g *harness.Gate) bool {
	conn, err := net.Dial("tcp", g.GRPC)
	if err == nil {
		conn.Close()
	}
	return err == nil
}

func (c gateClient) call(request *rlsv3.RateLimitRequest) (*rlsv3.RateLimitResponse, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), harness.Patience)
	defer cancel()
	return rlsv3.NewRateLimitServiceClient(c.conn).ShouldRateLimit(ctx, request)
}

// ask makes a call in the domain "api" that must be answered.
func (c gateClient) ask(descriptors ...string) *rlsv3.RateLimitResponse {
	c.t.Helper()
	response, err := c.call(gateRequest("api", descriptors...))
	if err != nil {
		c.t.Fatalf("%v: %v", descriptors, err)
	}
	return response
}

// verdicts makes the same call n times, and returns a + for each OK and a - for each refusal.
func (c gateClient) verdicts(n int, descriptors ...string) (marks string) {
	c.t.Helper()
	for range n {
		if c.ask(descriptors...).GetOverallCode() == rlsv3.RateLimitResponse_OK {
			marks += "+"
		} else {
			marks += "-"
		}
	}
	return marks
}

// wantVerdicts makes a call for each mark of want, and compares the verdicts.
func (c gateClient) wantVerdicts(want string, descriptors ...string) {
	c.t.Helper()
	if got := c.verdicts(len(want), descriptors...); got != want {
		c.t.Errorf("%v: got %s, want %s", descriptors, got, want)
	}
}

// limitOf returns the requests_per_unit of the rule that a descriptor meets, or 0.
func (c gateClient) limitOf(descriptor string) uint32 {
	c.t.Helper()
	return c.ask(descriptor).GetStatuses()[0].GetCurrentLimit().GetRequestsPerUnit()
}

// gateRequest builds a request from descriptors written as "key=value,key=value".
func gateRequest(domain string, descriptors ...string) *rlsv3.RateLimitRequest {
	request := &rlsv3.RateLimitRequest{Domain: domain}
	for _, text := range descriptors {
		descriptor := &commonv3.RateLimitDescriptor{}
		for entry := range strings.SplitSeq(text, ",") {
			key, value, _ := strings.Cut(entry, "=")
			descriptor.Entries = append(descriptor.Entries, &commonv3.RateLimitDescriptor_Entry{Key: key, Value: value})
		}
		request.Descriptors = append(request.Descriptors, descriptor)
	}
	return request
}
