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
	conn, err := grpc.NewClient("passthrough:///"+listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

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
	send := func(messages int) grpc.ClientStream {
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
		stream := send(messages)
		stream.CloseSend()
		if err := stream.RecvMsg(new(healthpb.HealthCheckResponse)); status.Code(err) != codes.Internal {
			t.Errorf("%d messages: %v", messages, err)
		}
	}

	oldest := send(0)
	for range 3 * limits.SmallBytes / callBytes {
		send(0)
		if _, err := healthpb.NewHealthClient(conn).Check(t.Context(), &healthpb.HealthCheckRequest{}); err != nil {
			t.Fatalf("beside stalled calls: %v", err)
		}
	}
	if err := oldest.RecvMsg(new(healthpb.HealthCheckResponse)); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("the oldest stalled call: %v", err)
	}
}
