package inflight

import (
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

func TestGRPCCalls(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	limits := testLimits
	limits.ConnectionBytes = mebibyte
	server := New(limits).NewGRPCServer(insecure.NewCredentials(), mebibyte)
	healthpb.RegisterHealthServer(server, health.NewServer())
	go server.Serve(listener)
	defer server.Stop()
	dial := func() *grpc.ClientConn {
		conn, err := grpc.NewClient("passthrough:///"+listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	conn := dial()

	const framing = 4 // the tag and length of the name
	for nameBytes, want := range map[int]codes.Code{
		0: codes.OK, mebibyte - framing: codes.NotFound, mebibyte - framing + 1: codes.ResourceExhausted,
	} {
		request := &healthpb.HealthCheckRequest{Service: strings.Repeat("x", nameBytes)}
		if _, err := healthpb.NewHealthClient(conn).Check(t.Context(), request); status.Code(err) != want {
			t.Errorf("a name of %d bytes: %v, want %v", nameBytes, err, want)
		}
	}

	// send begins a call with so many messages, and does not end it.
	send := func(conn *grpc.ClientConn, messages int) grpc.ClientStream {
		stream, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true}, healthpb.Health_Check_FullMethodName)
		for i := 0; err == nil && i < messages; i++ {
			err = stream.SendMsg(&healthpb.HealthCheckRequest{})
		}
		if err != nil {
			t.Fatal(err)
		}
		return stream
	}
	for _, messages := range []int{0, 2} {
		stream := send(conn, messages)
		stream.CloseSend()
		if err := stream.RecvMsg(new(healthpb.HealthCheckResponse)); status.Code(err) != codes.Internal {
			t.Errorf("%d messages: %v", messages, err)
		}
	}

	slow, flood := send(conn, 1), dial()
	for range 3 * limits.SmallBytes / callBytes {
		send(flood, 0)
	}
	slow.CloseSend()
	if err := slow.RecvMsg(new(healthpb.HealthCheckResponse)); err != nil {
		t.Errorf("beside the stalled calls of a connection that was never served: %v", err)
	}
	flood.Close()

	oldest := send(conn, 0)
	for range 3 * limits.SmallBytes / callBytes {
		send(conn, 0)
		if _, err := healthpb.NewHealthClient(conn).Check(t.Context(), &healthpb.HealthCheckRequest{}); err != nil {
			t.Fatalf("beside stalled calls: %v", err)
		}
	}
	if err := oldest.RecvMsg(new(healthpb.HealthCheckResponse)); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("the oldest stalled call: %v", err)
	}
}
