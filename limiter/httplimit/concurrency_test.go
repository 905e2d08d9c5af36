package httplimit_test

import (
	"net/http"
	"testing"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

var oneAtATime = []limiter.Limit{{Name: "slow", Count: 1, Algorithm: limiter.Concurrency}}

func TestPermitIsHeldForTheRequest(t *testing.T) {
	for _, shadow := range []bool{false, true} {
		var h http.Handler
		h = wrap(t, httplimit.Config{Limits: oneAtATime, Shadow: shadow}, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Inner") != "" {
				if d, _ := httplimit.FromContext(r.Context(), "slow"); d.Allowed != (r.Header.Get("Inner") == "after") {
					t.Errorf("got %+v", d)
				}
				return
			}
			if w := serve(h, request("Inner", "during")); shadow {
				expect(t, w, 200, "RateLimit", "")
			} else {
				expect(t, w, 429, "RateLimit-Policy", `"slow";q=1;qu="concurrent-requests"`, "RateLimit", `"slow";r=0;t=1;a=0;w=1`,
					"X-RateLimit-Limit", "1", "X-RateLimit-Remaining", "0", "X-RateLimit-Reset", "")
				if wait := w.Header().Get("Retry-After"); wait != "1" && wait != "2" {
					t.Errorf("Retry-After %q, want 1 or 2", wait)
				}
			}
			httplimit.PermitFromContext(r.Context(), "slow").Release()
			expect(t, serve(h, request("Inner", "after")), 200)
		}))
		expect(t, serve(h, request()), 200)
		expect(t, serve(h, request("Inner", "after")), 200)
	}
}

func TestPermitIsReleasedOnPanic(t *testing.T) {
	h := wrap(t, httplimit.Config{Limits: oneAtATime}, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		panic(http.ErrAbortHandler)
	}))
	for range 2 {
		func() {
			defer func() {
				if got := recover(); got != http.ErrAbortHandler {
					t.Errorf("recovered %v, want the handler's panic", got)
				}
			}()
			serve(h, request())
		}()
	}
}
