package grpclimit_test

import (
	"context"
	"io"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/grpclimit"
)

var oneAtATime = []limiter.Limit{{Name: "slow", Count: 1, Algorithm: limiter.Concurrency}}

func TestStreamHoldsOnePermit(t *testing.T) {
	conn := connect(t, newLimiter(t, limiter.Config{}), grpclimit.Config{Limits: oneAtATime, PerMessage: true})
	stream, err := conn.NewStream(t.Context(), &echo.Streams[0], "/test.Echo/Echo")
	if err != nil {
		t.Fatal(err)
	}
	var message healthpb.HealthCheckRequest
	for range 3 {
		stream.SendMsg(&message) // RecvMsg reports any error
		if err := stream.RecvMsg(&message); err != nil {
			t.Fatal(err)
		}
	}
	st, trailer := check(t, conn, codes.ResourceExhausted)
	expectField(t, trailer, "ratelimit-policy", `"slow";q=1;qu="concurrent-requests"`)
	if st.Message() != `concurrency limit "slow" exceeded` || len(st.Details()) != 1 {
		t.Errorf("got %v with %v", st, st.Details())
	}
	stream.CloseSend()
	if err := stream.RecvMsg(&message); err != io.EOF {
		t.Fatal(err)
	}
	check(t, conn, codes.OK)
	check(t, conn, codes.OK)
}

func TestPermitIsReleasedOnPanic(t *testing.T) {
	in := newInterceptor(t, newLimiter(t, limiter.Config{}), grpclimit.Config{Limits: oneAtATime})
	unary := func() {
		in.Unary(t.Context(), nil, &grpc.UnaryServerInfo{}, func(ctx context.Context, _ any) (any, error) {
			panic(grpclimit.PermitFromContext(ctx, "slow"))
		})
	}
	stream := func() {
		in.Stream(nil, idleStream{}, &grpc.StreamServerInfo{}, func(_ any, ss grpc.ServerStream) error {
			panic(grpclimit.PermitFromContext(ss.Context(), "slow"))
		})
	}
	for i, call := range []func(){unary, unary, stream, stream} {
		func() {
			defer func() {
				if permit, _ := recover().(*limiter.Permit); permit == nil {
					t.Errorf("call %d did not reach its handler with a permit", i)
				}
			}()
			call()
		}()
	}
}
