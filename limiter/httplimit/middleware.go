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

// Config configures the middleware. Exactly one of Limits, LimitsFunc, Policies and PoliciesFunc is
// required.
type Config struct {
	// Limits apply to every request, all or nothing. A limit with an empty Key gets the request's
	// key. One with a Key keeps it, and so is shared by all callers. A request holds its
	// place in a Concurrency limit until the handler returns or panics.
	Limits []limiter.Limit

	// LimitsFunc returns the limits of one request, for plans and costs that vary. Empty Keys are
	// filled in as for Limits, in a copy of the slice. A request without limits is exempt.
	LimitsFunc func(*http.Request) []limiter.Limit

	// Policies are policies of the server that apply to every request, all or nothing.
	Policies []limiter.Policy

	// PoliciesFunc returns the policies of one request, for plans and costs that vary. A request
	// without policies is exempt.
	PoliciesFunc func(*http.Request) []limiter.Policy

	// Key identifies the caller. The default is ClientAddress{}.Key. For policies it is the identity
	// that plans and overrides are assigned to, so let it return the customer's ID.
	Key KeyFunc

	// Shadow takes tokens and reports decisions to the Limiter's Observer, but refuses nothing and
	// sets no headers. Use it to try a limit on real traffic, under a Name that no enforced limit
	// has.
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
func New(l *limiter.Limiter, config Config) (func(http.Handler) http.Handler, error) {
	err := middleware.ValidateWithPolicies(l, config.Limits, config.LimitsFunc != nil, config.Policies, config.PoliciesFunc != nil)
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

// ServeHTTP passes w on unwrapped, so that flushing and hijacking keep working.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	call := middleware.NewCall(h.config.LimitsFunc(r), h.config.PoliciesFunc(r), func() string { return h.config.Key(r) })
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
	permit, d := call.Decide(ctx, h.limiter, h.config.Shadow)
	defer permit.Release()
	if !h.config.Shadow {
		h.config.Responder.SetHeaders(w.Header(), d)
		if !d.Allowed {
			h.config.OnRefusal(w, r, d)
			return
		}
	}
	h.next.ServeHTTP(w, r.WithContext(call.NewContext(r.Context(), d, permit)))
}

// FromContext returns the decision that applied the limit or policy called name to a request, given
// the request's context. It reports false if there is none, as for an exempt request. In shadow mode
// the decision may be a refusal.
//
// Pass the decision to [limiter.Limiter.Settle] once the real cost of the request is known.
func FromContext(ctx context.Context, name string) (limiter.Decision, bool) {
	d, _, ok := middleware.FromContext(ctx, name)
	return d, ok
}

// PermitFromContext returns the Permit that came with the decision that FromContext returns, or nil.
// A handler can watch its Lost channel, or release it before it returns.
func PermitFromContext(ctx context.Context, name string) *limiter.Permit {
	_, permit, _ := middleware.FromContext(ctx, name)
	return permit
}
