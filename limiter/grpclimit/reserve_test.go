package grpclimit_test

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/grpclimit"
)

var streams = limiter.Policy{Name: "streams", Fallback: oneAtATime}

func TestReservationIsSettledAfterAPanic(t *testing.T) {
	l := newLimiter(t, limiter.Config{})
	tokens := limiter.Limit{Name: "tokens", Key: "acme", Count: 1000, Period: 100_000 * time.Hour, Cost: 500}
	in := newInterceptor(t, l, grpclimit.Config{Reserve: true, MixedFunc: func(context.Context, string, any) []limiter.LimitOrPolicy {
		return []limiter.LimitOrPolicy{streams, tokens}
	}})
	handle := func(ctx context.Context) error {
		if err := grpclimit.ReservationFromContext(ctx).Add(100); err != nil {
			t.Error(err)
		}
		panic("in the handler")
	}
	unary := func() {
		in.Unary(t.Context(), nil, &grpc.UnaryServerInfo{}, func(ctx context.Context, _ any) (any, error) { return nil, handle(ctx) })
	}
	stream := func() {
		in.Stream(nil, idleStream{}, &grpc.StreamServerInfo{}, func(_ any, ss grpc.ServerStream) error { return handle(ss.Context()) })
	}
	for i, call := range []func(){unary, stream, unary, stream} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("call %d did not reach its handler", i)
				}
			}()
			call()
		}()
	}
	if left := l.Allow(t.Context(), tokens).Limits[0].Remaining; left != 100 {
		t.Errorf("%d tokens are left, want 100", left)
	}
}

func TestMessagesTakeNoPlaceInAPolicy(t *testing.T) {
	conn := connect(t, newLimiter(t, limiter.Config{}), grpclimit.Config{
		Reserve: true, PerMessage: true, Policies: []limiter.Policy{streams, {Name: "api", Fallback: hourly("hour", 4)}},
	})
	if echoed, _, err := sendAll(t, conn, 5); echoed != 3 || err == nil {
		t.Errorf("%d messages pass, and then: %v", echoed, err)
	}
}
