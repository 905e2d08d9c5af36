package grpclimit

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/internal/middleware"
)

// Config configures an Interceptor. Exactly one of Limits, LimitsFunc, Policies, PoliciesFunc and
// MixedFunc is required.
type Config struct {
	// Limits apply to every call, health checks included, all or nothing. A limit with an empty Key
	// gets the call's key. One with a Key keeps it, and so is shared by all callers. A call or stream
	// holds its place in a Concurrency limit until the handler returns or panics.
	Limits []limiter.Limit

	// LimitsFunc returns the limits of one call, for plans and costs that vary. It gets the full
	// name of the method and the request message, which is nil when a stream opens. Empty Keys are
	// filled in as for Limits, in a copy of the slice. A call without limits is exempt.
	LimitsFunc func(ctx context.Context, method string, request any) []limiter.Limit

	// Policies are policies of the server that apply to every call, all or nothing.
	Policies []limiter.Policy

	// PoliciesFunc returns the policies of one call, and gets what LimitsFunc does. A call without
	// policies is exempt.
	PoliciesFunc func(ctx context.Context, method string, request any) []limiter.Policy

	// MixedFunc returns limits and policies of one call, which are decided together as by
	// [limiter.Limiter.Decide], and gets what LimitsFunc does. A Concurrency limit among them needs
	// Reserve. A call without any is exempt.
	MixedFunc func(ctx context.Context, method string, request any) []limiter.LimitOrPolicy

	// Reserve makes each Cost an estimate, as in [limiter.Limiter.Reserve], and is needed for a policy on
	// requests in flight. The handler reports the real cost to [ReservationFromContext]. The call or stream
	// is settled when the handler returns or panics, also if the client has gone. Until then its cost can
	// grow and it keeps its places, so let the handler stop when its context ends.
	Reserve bool

	// Key identifies the caller of each limit and policy that has no Key of its own, as an organisation
	// has beside its user. The default is ClientAddress{}.Key. For policies it is the identity that plans
	// and overrides are assigned to, so let it return the customer's ID.
	Key KeyFunc

	// PerMessage also charges each message that is received from a streaming client. The first one
	// that is refused ends the stream: RecvMsg returns the refusal from then on, and the client gets
	// it whatever the handler returns. Messages take no place in a Concurrency limit, and are not
	// reserved. Return no policy on requests in flight for them, unless it has a Concurrency Fallback.
	PerMessage bool

	// Shadow takes tokens and reports decisions to the Limiter's Observer, but refuses nothing and
	// sets no metadata. Use it to try a limit on real traffic. Each caller's name gets the prefix "shadow:",
	// so nobody's real usage or ban changes, and no assigned plan applies.
	Shadow bool
}

// An Interceptor limits the calls of a gRPC server. Install both its Unary and Stream methods.
type Interceptor struct {
	limiter *limiter.Limiter
	config  Config
}

// New returns an Interceptor that limits calls with l. It returns an error if config, or one of its
// Limits or Policies, is invalid.
func New(l *limiter.Limiter, config Config) (*Interceptor, error) {
	err := middleware.Settings{
		Limits: config.Limits, LimitsFunc: config.LimitsFunc != nil,
		Policies: config.Policies, PoliciesFunc: config.PoliciesFunc != nil,
		MixedFunc: config.MixedFunc != nil, Reserve: config.Reserve,
	}.Validate(l)
	if err != nil {
		return nil, fmt.Errorf("grpclimit: %w", err)
	}
	if config.LimitsFunc == nil {
		fixed := slices.Clone(config.Limits)
		config.LimitsFunc = func(context.Context, string, any) []limiter.Limit { return fixed }
	}
	if config.PoliciesFunc == nil {
		fixed := slices.Clone(config.Policies)
		config.PoliciesFunc = func(context.Context, string, any) []limiter.Policy { return fixed }
	}
	if config.MixedFunc == nil {
		config.MixedFunc = func(context.Context, string, any) []limiter.LimitOrPolicy { return nil }
	}
	if config.Key == nil {
		config.Key = ClientAddress{}.Key
	}
	return &Interceptor{l, config}, nil
}

// Unary is a [grpc.UnaryServerInterceptor].
func (in *Interceptor) Unary(
	ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler,
) (any, error) {
	call := in.call(ctx, info.FullMethod, request)
	if call.Exempt() {
		return handler(ctx, request)
	}
	outcome := call.Decide(ctx, in.limiter, in.config.Shadow, in.config.Reserve)
	defer outcome.End()
	d := outcome.Decision
	// SetTrailer fails only if there is no client to tell, so its error is ignored.
	if in.refuses(d) {
		r := newRefusal(ctx, d)
		_ = grpc.SetTrailer(ctx, r.trailer)
		return nil, r.err
	}
	if !in.config.Shadow {
		_ = grpc.SetTrailer(ctx, quotaMetadata(d))
	}
	return handler(call.NewContext(ctx, outcome), request)
}

// call returns the policies of a call or message, or its limits in a slice of their own.
func (in *Interceptor) call(ctx context.Context, method string, request any) middleware.Call {
	key := func() string {
		if key := in.config.Key(ctx, method); key != "" {
			return key
		}
		return ClientAddress{}.Key(ctx, method) // or any call without a key could use up the limit of all
	}
	return middleware.NewCall(in.config.LimitsFunc(ctx, method, request), in.config.PoliciesFunc(ctx, method, request),
		in.config.MixedFunc(ctx, method, request), key)
}

func (in *Interceptor) refuses(d limiter.Decision) bool { return !d.Allowed && !in.config.Shadow }

// FromContext returns the decision that applied the limit or policy called name to a call, given the
// handler's context. For a stream it is the decision that opened it. FromContext reports false if
// there is none, as for an exempt call. In shadow mode the decision may be a refusal.
//
// To correct a cost, set Config.Reserve and use [ReservationFromContext].
func FromContext(ctx context.Context, name string) (limiter.Decision, bool) {
	d, _, ok := middleware.FromContext(ctx, name)
	return d, ok
}

// ReservationFromContext returns the Reservation that the innermost Config with Reserve has made for a
// call, given the handler's context. Report the cost to it. Without one, as for an exempt call, it
// returns nil, whose methods do nothing.
func ReservationFromContext(ctx context.Context) *limiter.Reservation {
	return middleware.ReservationFromContext(ctx)
}

// PermitFromContext returns the Permit that came with the decision that FromContext returns, or nil.
// A handler can watch its Lost channel, or release it before it returns.
func PermitFromContext(ctx context.Context, name string) *limiter.Permit {
	_, permit, _ := middleware.FromContext(ctx, name)
	return permit
}
