package httplimit

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/internal/middleware"
)

// Config configures the middleware. Exactly one of Limits, LimitsFunc, Policies, PoliciesFunc and
// MixedFunc is required.
type Config struct {
	// Limits apply to every request, all or nothing. A limit with an empty Key gets the request's
	// key. One with a Key keeps it, and so is shared by all callers. A request holds its
	// place in a Concurrency limit until the handler returns or panics, and its WebSocket, if any, is closed.
	Limits []limiter.Limit

	// LimitsFunc returns the limits of one request, for plans and costs that vary. Empty Keys are
	// filled in as for Limits, in a copy of the slice. A request without limits is exempt.
	LimitsFunc func(*http.Request) []limiter.Limit

	// Policies are policies of the server that apply to every request, all or nothing.
	Policies []limiter.Policy

	// PoliciesFunc returns the policies of one request, for plans and costs that vary. A request
	// without policies is exempt.
	PoliciesFunc func(*http.Request) []limiter.Policy

	// MixedFunc returns limits and policies of one request, which are decided together as by
	// [limiter.Limiter.Decide]. A Concurrency limit among them needs Reserve. A request without any is exempt.
	MixedFunc func(*http.Request) []limiter.LimitOrPolicy

	// Reserve makes each Cost an estimate, as in [limiter.Limiter.Reserve], and is needed for a policy on
	// requests in flight. The handler reports the real cost to [ReservationFromContext]. The request is
	// settled when the handler returns or panics, also if the client has hung up. Until then its cost can
	// grow and it keeps its places, so let the handler stop when the request's context ends. A WebSocket
	// that outlasts its handler is settled when the program closes it.
	Reserve bool

	// Key identifies the caller of each limit and policy that has no Key of its own, as an organisation
	// has beside its user. The default is ClientAddress{}.Key. For policies it is the identity that plans
	// and overrides are assigned to, so let it return the customer's ID.
	Key KeyFunc

	// Shadow takes tokens and reports decisions to the Limiter's Observer, but refuses nothing and
	// sets no headers. Use it to try a limit on real traffic. Each caller's name gets the prefix "shadow:",
	// so nobody's real usage or ban changes, and no assigned plan applies.
	Shadow bool

	// Responder sets the headers and writes refusals.
	Responder Responder

	// OnRefusal, if set, writes the status and body of refusals in place of Responder.WriteRefusal.
	// The headers are already set. The Decision holds keys and errors, so do not send it as it is.
	OnRefusal func(http.ResponseWriter, *http.Request, limiter.Decision)
}

// New returns middleware that limits requests with l. It returns an error if config, or one of its
// Limits or Policies, is invalid.
//
// Handlers that are wrapped with the same limits share them, unless the key includes [Route].
// Middleware may be nested; a request that the inner one refuses still counts for the outer one.
//
// The handler gets a copy of the request, whose context holds the decision. When the handler returns or
// panics, outer middleware finds the route, the path values and the parsed form in its own request.
// An upload's temporary files are removed when the request ends.
func New(l *limiter.Limiter, config Config) (func(http.Handler) http.Handler, error) {
	err := middleware.Settings{
		Limits: config.Limits, LimitsFunc: config.LimitsFunc != nil,
		Policies: config.Policies, PoliciesFunc: config.PoliciesFunc != nil,
		MixedFunc: config.MixedFunc != nil, Reserve: config.Reserve,
	}.Validate(l)
	if err = errors.Join(err, config.Responder.validate()); err != nil {
		return nil, fmt.Errorf("httplimit: %w", err)
	}
	if config.LimitsFunc == nil {
		fixed := slices.Clone(config.Limits)
		config.LimitsFunc = func(*http.Request) []limiter.Limit { return fixed }
	}
	if config.PoliciesFunc == nil {
		fixed := slices.Clone(config.Policies)
		config.PoliciesFunc = func(*http.Request) []limiter.Policy { return fixed }
	}
	if config.MixedFunc == nil {
		config.MixedFunc = func(*http.Request) []limiter.LimitOrPolicy { return nil }
	}
	if config.Key == nil {
		config.Key = ClientAddress{}.Key
	}
	if config.OnRefusal == nil {
		config.OnRefusal = config.Responder.WriteRefusal
	}
	return func(next http.Handler) http.Handler { return &handler{l, config, next} }, nil
}

type handler struct {
	limiter *limiter.Limiter
	config  Config
	next    http.Handler
}

// caller keeps the requests that lack a key from sharing one limit, which any of them could use up.
func (h *handler) caller(r *http.Request) string {
	if key := h.config.Key(r); key != "" {
		return key
	}
	return ClientAddress{}.Key(r)
}

// ServeHTTP passes w on unwrapped, so that all its methods keep working, unless it must see a WebSocket close.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	call := middleware.NewCall(h.config.LimitsFunc(r), h.config.PoliciesFunc(r), h.config.MixedFunc(r),
		func() string { return h.caller(r) })
	if call.Exempt() {
		h.next.ServeHTTP(w, r)
		return
	}
	// net/http cancels the context of a client that has only closed its half of the connection, and
	// still waits for the response. So only a deadline ends the decision.
	ctx := context.WithoutCancel(r.Context())
	if deadline, ok := r.Context().Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	outcome := call.Decide(ctx, h.limiter, h.config.Shadow, h.config.Reserve)
	if holds := outcome.Allowed && (outcome.Permit != nil || outcome.Reservation != nil); holds && r.Header.Get("Upgrade") != "" {
		upgrade := newUpgradeWriter(w, outcome.End)
		defer upgrade.leave()
		w = upgrade
	} else {
		defer outcome.End()
	}
	if d := outcome.Decision; !h.config.Shadow {
		h.config.Responder.SetHeaders(w.Header(), d)
		if !d.Allowed {
			h.config.OnRefusal(w, r, d)
			return
		}
	}
	before, inner := *r, r.WithContext(call.NewContext(r.Context(), outcome))
	defer passUp(r, &before, inner)
	h.next.ServeHTTP(w, inner)
}

// FromContext returns the decision that applied the limit or policy called name to a request, given
// the request's context. It reports false if there is none, as for an exempt request. In shadow mode
// the decision may be a refusal.
//
// To correct a cost, set Config.Reserve and use [ReservationFromContext].
func FromContext(ctx context.Context, name string) (limiter.Decision, bool) {
	d, _, ok := middleware.FromContext(ctx, name)
	return d, ok
}

// ReservationFromContext returns the Reservation that the innermost Config with Reserve has made for a
// request, given the handler's context. Report the cost to it. Without one, as for an exempt request, it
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
