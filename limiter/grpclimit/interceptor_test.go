package grpclimit_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/grpclimit"
	"github.com/cellserver/cellserver/limiter/internal/shadow"
)

func TestUnary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := connect(t, newLimiter(t, limiter.Config{}), grpclimit.Config{Limits: hourly("api\n", 1)})
		_, trailer := check(t, conn, codes.OK)
		expectField(t, trailer, "ratelimit-policy", `"api%0A";q=1;w=3600`)
		expectField(t, trailer, "ratelimit", `"api%0A";r=0;t=3600;a=0;w=3600`)

		st, trailer := check(t, conn, codes.ResourceExhausted)
		if st.Message() != `rate limit "api%0A" exceeded` || len(st.Details()) != 1 {
			t.Fatalf("got %q with %v", st.Message(), st.Details())
		}
		wait := st.Details()[0].(*errdetails.RetryInfo).RetryDelay.AsDuration()
		if wait < time.Hour || wait > time.Hour+30*time.Second {
			t.Errorf("RetryDelay %v, want 1h to 1h0m30s", wait)
		}
		expectField(t, trailer, "ratelimit", `"api%0A";r=0;t=3600;a=0;w=3600`)
		expectField(t, trailer, "grpc-retry-pushback-ms", strconv.FormatInt(wait.Milliseconds(), 10))
	})
}

func TestClientWithRetryPolicyWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := grpclimit.Config{Limits: []limiter.Limit{{Name: "api", Count: 1, Period: time.Minute}}}
		conn := connect(t, newLimiter(t, limiter.Config{}), config, grpc.WithDefaultServiceConfig(`{
			"methodConfig": [{"name": [{}], "retryPolicy": {
				"maxAttempts": 2, "initialBackoff": "0.1s", "maxBackoff": "0.1s", "backoffMultiplier": 1,
				"retryableStatusCodes": ["RESOURCE_EXHAUSTED"]}}]}`))
		check(t, conn, codes.OK)
		check(t, conn, codes.OK) // its one retry passes only if it waits for the minute
	})
}

func TestLimitsFunc(t *testing.T) {
	plans := map[string][]limiter.Limit{
		"broken": hourly("broken", 0),
		"costly": {{Name: "costly", Count: 1, Period: time.Hour, Cost: 2}},
	}
	conn := connect(t, newLimiter(t, limiter.Config{}), grpclimit.Config{
		LimitsFunc: func(ctx context.Context, method string, request any) []limiter.Limit {
			if _, ok := request.(*healthpb.HealthCheckRequest); !ok || method != healthpb.Health_Check_FullMethodName {
				t.Errorf("got %T for %s", request, method)
			}
			return plans[metadata.ValueFromIncomingContext(ctx, "plan")[0]]
		},
	})
	_, trailer := check(t, conn, codes.OK, "plan", "exempt")
	expectField(t, trailer, "ratelimit-policy", "")
	check(t, conn, codes.Internal, "plan", "broken")
	st, trailer := check(t, conn, codes.ResourceExhausted, "plan", "costly")
	expectField(t, trailer, "grpc-retry-pushback-ms", "-1")
	if len(st.Details()) > 0 {
		t.Errorf("a call that can never pass got %v", st.Details())
	}
}

func TestNewRejects(t *testing.T) {
	l := newLimiter(t, limiter.Config{})
	if _, err := grpclimit.New(l, grpclimit.Config{}); err == nil {
		t.Error("no limits: no error")
	}
	if _, err := grpclimit.New(l, grpclimit.Config{Limits: hourly("a", 0)}); !errors.Is(err, limiter.ErrInvalidLimit) {
		t.Errorf("invalid limit: got %v", err)
	}
}

func TestEndedContext(t *testing.T) {
	in := newInterceptor(t, newLimiter(t, limiter.Config{}), grpclimit.Config{Limits: hourly("api", 5)})
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	expired, cancel := context.WithTimeout(t.Context(), -time.Second)
	defer cancel()
	for want, ctx := range map[codes.Code]context.Context{codes.Canceled: cancelled, codes.DeadlineExceeded: expired} {
		if _, err := in.Unary(ctx, nil, &grpc.UnaryServerInfo{}, nil); status.Code(err) != want {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestStoreIsDown(t *testing.T) {
	l := newLimiter(t, limiter.Config{URL: "redis://" + testenv.Address(testenv.FreePort(t))})
	limits := hourly("api", 1)
	local := connect(t, l, grpclimit.Config{Limits: limits})
	limits[0].OnFailure = limiter.FailClosed
	closed := connect(t, l, grpclimit.Config{Limits: limits})

	st, trailer := check(t, closed, codes.Unavailable)
	if st.Message() != "rate limiter unavailable" || len(st.Details()) > 0 {
		t.Errorf("got %q with %v", st.Message(), st.Details())
	}
	expectField(t, trailer, "ratelimit", "")
	if _, _, err := sendAll(t, closed, 1); status.Code(err) != codes.Unavailable {
		t.Errorf("stream: %v", err)
	}
	check(t, local, codes.OK)
	check(t, local, codes.ResourceExhausted)
	l.Close()
	check(t, local, codes.Unavailable)
}

func TestStreamIsChargedWhenItOpens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := grpclimit.Config{Limits: hourly("api", 1)}
		conn := connect(t, newLimiter(t, limiter.Config{}), config)
		if n, _, err := sendAll(t, conn, 5); n != 5 || err != nil {
			t.Errorf("first stream: %d messages, %v", n, err)
		}
		n, trailer, err := sendAll(t, conn, 5)
		if n != 0 || status.Code(err) != codes.ResourceExhausted {
			t.Errorf("second stream: %d messages, %v", n, err)
		}
		expectField(t, trailer, "ratelimit", `"api";r=0;t=3600;a=0;w=3600`)
	})
}

func TestServerStreamIsChargedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := grpclimit.Config{Limits: hourly("api", 1), PerMessage: true}
		client := healthpb.NewHealthClient(connect(t, newLimiter(t, limiter.Config{}), config))
		watch, err := client.Watch(t.Context(), &healthpb.HealthCheckRequest{})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := watch.Recv(); err != nil {
			t.Fatal(err)
		}
		header, _ := watch.Header()
		expectField(t, header, "ratelimit", `"api";r=0;t=3600;a=0;w=3600`)
	})
}

func TestStreamThatFailsAtOnceIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := grpclimit.Config{Limits: hourly("api", 5)}
		conn := connect(t, newLimiter(t, limiter.Config{}), config, grpc.WithDefaultServiceConfig(`{
			"methodConfig": [{"name": [{}], "retryPolicy": {
				"maxAttempts": 3, "initialBackoff": "0.1s", "maxBackoff": "0.1s", "backoffMultiplier": 1,
				"retryableStatusCodes": ["UNAVAILABLE"]}}]}`))
		stream, err := conn.NewStream(t.Context(), &echo.Streams[1], "/test.Echo/Fail")
		if err != nil {
			t.Fatal(err)
		}
		if err := stream.RecvMsg(&healthpb.HealthCheckRequest{}); status.Code(err) != codes.Unavailable {
			t.Errorf("got %v", err)
		}
		expectField(t, stream.Trailer(), "ratelimit", `"api";r=2;t=720;a=2;w=720`) // after three attempts
	})
}

type counter struct{ plain, marked atomic.Int64 }

func (c *counter) ObserveHealth(string, error) {}

func (c *counter) ObserveDecision(ctx context.Context, _ limiter.Decision, _ time.Duration) {
	if shadow.Marked(ctx) {
		c.marked.Add(1)
	} else {
		c.plain.Add(1)
	}
}

func TestPerMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls counter
		l := newLimiter(t, limiter.Config{Observer: &calls})
		conn := connect(t, l, grpclimit.Config{Limits: hourly("api", 6), PerMessage: true})
		if n, _, err := sendAll(t, conn, 2); n != 2 || err != nil {
			t.Errorf("first stream: %d messages, %v", n, err)
		}
		n, trailer, err := sendAll(t, conn, 5)
		if n != 2 || status.Code(err) != codes.ResourceExhausted {
			t.Errorf("second stream: %d messages, %v", n, err)
		}
		expectField(t, trailer, "ratelimit", `"api";r=0;t=600;a=0;w=600`)
		if calls.plain.Load() != 7 {
			t.Errorf("%d decisions, want 6 allowed and 1 refused", calls.plain.Load())
		}
	})
}

func TestShadow(t *testing.T) {
	var calls counter
	l := newLimiter(t, limiter.Config{Observer: &calls})
	conn := connect(t, l, grpclimit.Config{Limits: hourly("api", 1), PerMessage: true, Shadow: true})
	for range 2 {
		_, trailer := check(t, conn, codes.OK)
		expectField(t, trailer, "ratelimit-policy", "")
	}
	if n, _, err := sendAll(t, conn, 3); n != 3 || err != nil {
		t.Errorf("%d messages, %v", n, err)
	}
	if calls.marked.Load() != 6 || calls.plain.Load() != 0 {
		t.Errorf("%d marked and %d plain decisions, want 6 and 0", calls.marked.Load(), calls.plain.Load())
	}
}

type idleStream struct{ grpc.ServerStream }

func (idleStream) Context() context.Context { return context.Background() }
func (idleStream) SetTrailer(metadata.MD)   {}

func TestFromContext(t *testing.T) {
	in := newInterceptor(t, newLimiter(t, limiter.Config{}), grpclimit.Config{Limits: hourly("api", 5)})
	var remaining []int64
	record := func(ctx context.Context) error {
		if d, ok := grpclimit.FromContext(ctx, "api"); ok {
			remaining = append(remaining, d.Limits[0].Remaining)
		}
		return nil
	}
	in.Unary(t.Context(), nil, &grpc.UnaryServerInfo{}, func(ctx context.Context, _ any) (any, error) {
		return nil, record(ctx)
	})
	in.Stream(nil, idleStream{}, &grpc.StreamServerInfo{}, func(_ any, ss grpc.ServerStream) error {
		return record(ss.Context())
	})
	if !slices.Equal(remaining, []int64{4, 3}) {
		t.Errorf("the handlers saw %v, want [4 3]", remaining)
	}
}
