package httplimit

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/internal/middleware"
)

// TransportConfig configures the pacing of outbound requests. Either Limits or LimitsFunc is
// required.
type TransportConfig struct {
	// Limits and LimitsFunc are as in [Config], but cannot be Concurrency limits. Requests with a
	// single GCRA limit are sent in the order of their arrival; see [limiter.Limiter.Wait].
	Limits     []limiter.Limit
	LimitsFunc func(*http.Request) []limiter.Limit

	// Key identifies what is called. The default is the Host of the request's URL, in lower case and
	// without a final dot or the default port of its scheme.
	Key KeyFunc

	// MaxWait is the longest that a request waits for its turn. If it is 0, only the deadline of the
	// request's context and the Timeout of the http.Client bound the queue.
	MaxWait time.Duration

	// Base sends the requests. The default is [http.DefaultTransport].
	Base http.RoundTripper
}

// NewTransport returns a RoundTripper that delays each request, redirected ones included, until l
// allows it. A request that cannot have its turn in time fails at once with a [*RefusalError].
func NewTransport(l *limiter.Limiter, config TransportConfig) (http.RoundTripper, error) {
	err := middleware.Validate(l, config.Limits, config.LimitsFunc != nil)
	if slices.ContainsFunc(config.Limits, middleware.IsConcurrency) {
		err = errors.Join(err, errors.New("a transport cannot wait for a Concurrency limit"))
	}
	if config.MaxWait < 0 {
		err = errors.Join(err, errors.New("MaxWait is negative"))
	}
	if err != nil {
		return nil, fmt.Errorf("httplimit: %w", err)
	}
	if config.LimitsFunc == nil {
		fixed := slices.Clone(config.Limits)
		config.LimitsFunc = func(*http.Request) []limiter.Limit { return fixed }
	}
	if config.Key == nil {
		config.Key = urlHost
	}
	if config.Base == nil {
		config.Base = http.DefaultTransport
	}
	return &transport{l, config}, nil
}

var defaultPorts = map[string]string{"http": "80", "https": "443"}

func urlHost(r *http.Request) string {
	if r.URL == nil { // Base reports that
		return ""
	}
	host := strings.TrimSuffix(strings.TrimSuffix(r.URL.Host, ":"+r.URL.Port()), ".")
	port := strings.TrimLeft(r.URL.Port(), "0")
	if port != "" && port != defaultPorts[r.URL.Scheme] {
		host += ":" + port
	}
	return strings.ToLower(host)
}

type transport struct {
	limiter *limiter.Limiter
	config  TransportConfig
}

func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if d := t.wait(r); !d.Allowed {
		if r.Body != nil { // a RoundTripper closes it even if it fails
			r.Body.Close()
		}
		return nil, &RefusalError{d}
	}
	return t.config.Base.RoundTrip(r)
}

func (t *transport) wait(r *http.Request) limiter.Decision {
	limits := middleware.WithKey(t.config.LimitsFunc(r), func() string { return t.config.Key(r) })
	if len(limits) == 0 {
		return limiter.Decision{Allowed: true, Decisive: -1}
	}
	ctx := r.Context()
	if t.config.MaxWait > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, t.config.MaxWait)
		defer cancel()
	}
	return t.limiter.Wait(ctx, limits...)
}

// CloseIdleConnections lets the method of http.Client with that name reach Base.
func (t *transport) CloseIdleConnections() {
	if base, ok := t.config.Base.(interface{ CloseIdleConnections() }); ok {
		base.CloseIdleConnections()
	}
}

// A RefusalError is the error of an outbound request that was not sent. It wraps Decision.Err.
type RefusalError struct {
	Decision limiter.Decision
}

// Error names the limit, but not its key.
func (e *RefusalError) Error() string {
	text := "httplimit: request not sent"
	if d := e.Decision; d.OverLimit() {
		text += fmt.Sprintf(": over the limit %q", d.Limits[d.Decisive].Name)
	}
	if e.Decision.Err != nil {
		text += ": " + e.Decision.Err.Error()
	}
	return text
}

// Unwrap returns Decision.Err.
func (e *RefusalError) Unwrap() error { return e.Decision.Err }

// Timeout reports whether the request's turn lay beyond its deadline or MaxWait.
func (e *RefusalError) Timeout() bool { return errors.Is(e.Decision.Err, context.DeadlineExceeded) }
