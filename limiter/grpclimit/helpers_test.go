package grpclimit_test

import (
	"context"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/grpclimit"
)

// echo streams both ways, which no method of the health service does. Its handler is careless: it
// receives once more after an error, and then reports success.
var echo = grpc.ServiceDesc{
	ServiceName: "test.Echo",
	Streams: []grpc.StreamDesc{{
		StreamName: "Echo", ClientStreams: true, ServerStreams: true,
		Handler: func(_ any, ss grpc.ServerStream) error {
			for failures := 0; failures < 2; {
				var message healthpb.HealthCheckRequest
				if ss.RecvMsg(&message) != nil {
					failures++
				} else if err := ss.SendMsg(&message); err != nil {
					return err
				}
			}
			return nil
		},
	}, {
		StreamName: "Fail", ClientStreams: true, ServerStreams: true,
		Handler: func(any, grpc.ServerStream) error { return status.Error(codes.Unavailable, "later") },
	}},
}

func newLimiter(t *testing.T, config limiter.Config) *limiter.Limiter {
	t.Helper()
	config.Logger = slog.New(slog.DiscardHandler)
	l, err := limiter.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func newInterceptor(t *testing.T, l *limiter.Limiter, config grpclimit.Config) *grpclimit.Interceptor {
	t.Helper()
	in, err := grpclimit.New(l, config)
	if err != nil {
		t.Fatal(err)
	}
	return in
}

// connect serves the health and echo services in memory, behind an Interceptor.
func connect(t *testing.T, l *limiter.Limiter, config grpclimit.Config, options ...grpc.DialOption) *grpc.ClientConn {
	t.Helper()
	in := newInterceptor(t, l, config)
	server := grpc.NewServer(grpc.ChainUnaryInterceptor(in.Unary), grpc.ChainStreamInterceptor(in.Stream))
	healthpb.RegisterHealthServer(server, health.NewServer())
	server.RegisterService(&echo, nil)
	listener := bufconn.Listen(1 << 16)
	go server.Serve(listener)
	t.Cleanup(server.Stop)

	conn, err := grpc.NewClient("passthrough:///memory", append(options,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			return listener.DialContext(ctx)
		}))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

func hourly(name string, count int64) []limiter.Limit {
	return []limiter.Limit{{Name: name, Count: count, Period: time.Hour}}
}

// check makes a unary call with the given metadata, expects a code, and returns the trailer.
func check(t *testing.T, conn *grpc.ClientConn, want codes.Code, pairs ...string) (*status.Status, metadata.MD) {
	t.Helper()
	var trailer metadata.MD
	ctx := metadata.AppendToOutgoingContext(t.Context(), pairs...)
	_, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{}, grpc.Trailer(&trailer))
	if status.Code(err) != want {
		t.Errorf("got %v, want %v", err, want)
	}
	return status.Convert(err), trailer
}

// sendAll sends n messages to the echo service, and returns how many came back.
func sendAll(t *testing.T, conn *grpc.ClientConn, n int) (echoed int, trailer metadata.MD, err error) {
	t.Helper()
	stream, err := conn.NewStream(t.Context(), &echo.Streams[0], "/test.Echo/Echo")
	if err != nil {
		t.Fatal(err)
	}
	for range n {
		stream.SendMsg(&healthpb.HealthCheckRequest{}) // RecvMsg reports any error
	}
	stream.CloseSend()
	for ; ; echoed++ {
		if err := stream.RecvMsg(&healthpb.HealthCheckRequest{}); err == io.EOF {
			return echoed, stream.Trailer(), nil
		} else if err != nil {
			return echoed, stream.Trailer(), err
		}
	}
}

func expectField(t *testing.T, md metadata.MD, key, want string) {
	t.Helper()
	if got := md.Get(key); want == "" && len(got) > 0 || want != "" && (len(got) != 1 || got[0] != want) {
		t.Errorf("%s: %q, want %q", key, got, want)
	}
}
