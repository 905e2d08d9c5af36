package grpclimit_test

import (
	"context"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/grpclimit"
)

func TestPolicyChargesMessages(t *testing.T) {
	conn := connect(t, newLimiter(t, limiter.Config{}), grpclimit.Config{
		PerMessage: true,
		PoliciesFunc: func(_ context.Context, _ string, request any) []limiter.Policy {
			return []limiter.Policy{{Name: "api", Free: request == nil, Fallback: hourly("hour", 2)}}
		},
	})
	echoed, trailer, err := sendAll(t, conn, 5)
	if echoed != 2 || status.Code(err) != codes.ResourceExhausted {
		t.Errorf("%d messages pass, and then: %v", echoed, err)
	}
	expectField(t, trailer, "ratelimit-policy", `"api/hour";q=2;w=3600`)
	check(t, conn, codes.ResourceExhausted)
}
