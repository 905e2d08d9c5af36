package envoy

import (
	"context"
	"errors"
	"time"

	rls "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/inflight"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/metrics"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
)

// MaxMessageBytes is the size of the largest request over gRPC. It must not be small: a client can
// fill each descriptor with a header of 60 KiB, and Envoy lets a rejected request pass.
const MaxMessageBytes = 4 << 20

// ServiceName is the full name of the gRPC service.
var ServiceName = rls.RateLimitService_ServiceDesc.ServiceName

// A Service answers requests. As an http.Handler it serves /json.
type Service struct {
	Gate    *gate.Gate
	Metrics *metrics.Metrics
	Answers settings.Answers
}

// Register adds the service to a gRPC server.
func (s *Service) Register(server *inflight.GRPCServer) {
	desc := rls.RateLimitService_ServiceDesc
	desc.Methods = []grpc.MethodDesc{{MethodName: "ShouldRateLimit", Handler: s.shouldRateLimit}}
	server.RegisterService(&desc, nil)
}

func (s *Service) shouldRateLimit(_ any, ctx context.Context, receive func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	start := time.Now()
	defer func() { s.Metrics.Call(time.Since(start)) }()

	var raw inflight.Message
	if err := receive(&raw); err != nil {
		return nil, err
	}
	if err := sizeOfMessage(raw.Bytes).reserve(raw.Claim); err != nil {
		return nil, status.Error(codes.ResourceExhausted, err.Error())
	}
	req, err := decodeRequest(raw.Bytes)
	if err != nil {
		s.Metrics.BadRequests.Inc()
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	req.Deadline, _ = ctx.Deadline()
	result, err := s.Gate.Decide(&req)
	switch {
	case errors.Is(err, gate.ErrNoRules):
		return nil, status.Error(codes.Unavailable, err.Error())
	case err != nil:
		return nil, status.Error(codes.InvalidArgument, err.Error())
	case result.Verdict == gate.FailedClosed && s.Answers.FailureModeDeny:
		// Without failure_mode_deny, Envoy would let the request pass on an error.
		return nil, status.Error(codes.Unavailable, "the store has failed, and a rule fails closed")
	}
	return s.response(&req, &result), nil
}
