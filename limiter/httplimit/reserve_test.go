package httplimit_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

var (
	budget   = []limiter.Limit{{Count: 1000, Period: 100_000 * time.Hour}}
	onePlace = []limiter.Limit{{Count: 1, Algorithm: limiter.Concurrency}}
)

func userHeader(r *http.Request) string { return r.Header.Get("User") }

func TestReservationIsSettledHoweverTheHandlerEnds(t *testing.T) {
	for _, end := range []string{"return", "panic", "hang-up"} {
		l := newLimiter(t, limiter.Config{})
		ctx, hangUp := context.WithCancel(t.Context())
		var h http.Handler
		h = wrapWith(t, l, httplimit.Config{Reserve: true, Key: userHeader, Policies: []limiter.Policy{
			{Name: "streams", Fallback: onePlace}, {Name: "tokens", Key: "acme", Cost: 500, Fallback: budget},
		}}, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if userHeader(r) != "alice" || r.Header.Get("Again") != "" {
				return
			}
			w := serve(h, request("User", "alice"))
			expect(t, w, 429, "RateLimit", `"streams/fallback";r=0;t=1;a=0;w=1`, "X-RateLimit-Reset", "")
			if end == "hang-up" {
				hangUp()
				<-r.Context().Done()
			}
			if err := httplimit.ReservationFromContext(r.Context()).Add(120); err != nil {
				t.Error(err)
			}
			if end == "panic" {
				panic(http.ErrAbortHandler)
			}
		}))
		func() {
			defer func() {
				if panicked := recover() != nil; panicked != (end == "panic") {
					t.Errorf("%s: panicked is %t", end, panicked)
				}
			}()
			serve(h, request("User", "alice").WithContext(ctx))
		}()
		hangUp()
		w := serve(h, request("User", "alice", "Again", "yes"))
		if got := w.Header().Get("RateLimit"); w.Code != 200 || !strings.Contains(got, `"tokens/fallback";r=380;`) {
			t.Errorf("%s: the next request gets %d and %s", end, w.Code, got)
		}
	}
}

func TestLimitForTwoCallersIsShownOnce(t *testing.T) {
	h := wrap(t, httplimit.Config{Key: userHeader, MixedFunc: func(*http.Request) []limiter.LimitOrPolicy {
		return []limiter.LimitOrPolicy{
			limiter.Policy{Name: "api", Fallback: hourly("hour", 2)},
			limiter.Policy{Name: "api", Key: "acme", Fallback: hourly("hour", 3)},
			hourly("calls", 9)[0],
		}
	}}, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, found := httplimit.FromContext(r.Context(), "API")
		if !found || httplimit.ReservationFromContext(r.Context()) != nil {
			t.Error("want a decision, and no reservation")
		}
	}))
	const calls = `, "calls";q=9;w=3600`
	expect(t, serve(h, request("User", "alice")), 200, "RateLimit-Policy", `"api/hour";q=2;w=3600`+calls, "X-RateLimit-Remaining", "1")
	expect(t, serve(h, request("User", "bob")), 200, "RateLimit-Policy", `"api/hour";q=3;w=3600`+calls, "X-RateLimit-Remaining", "1")
	expect(t, serve(h, request("User", "alice")), 200, "RateLimit-Policy", `"api/hour";q=3;w=3600`+calls) // of equals, the later
	w := serve(h, request("User", "alice"))
	if expect(t, w, 429); !strings.Contains(w.Body.String(), `["api/hour"]`) || strings.Count(w.Header().Get("RateLimit"), "api") != 1 {
		t.Error(w.Body, w.Header())
	}
}

func TestReserveConfig(t *testing.T) {
	l := newLimiter(t, limiter.Config{})
	none := func(*http.Request) []limiter.LimitOrPolicy { return nil }
	for fault, config := range map[string]httplimit.Config{
		"needs Reserve": {Policies: []limiter.Policy{{Name: "streams", Fallback: onePlace}}},
		"set either":    {MixedFunc: none, Limits: hourly("api", 1)},
	} {
		if _, err := httplimit.New(l, config); err == nil || !strings.Contains(err.Error(), fault) {
			t.Errorf("got %v, want %q", err, fault)
		}
	}
	report := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if err := httplimit.ReservationFromContext(r.Context()).Add(5); err != nil {
			t.Error(err)
		}
	})
	expect(t, serve(wrapWith(t, l, httplimit.Config{MixedFunc: none, Reserve: true}, report), request()), 200)
	shadow := wrapWith(t, l, httplimit.Config{Limits: hourly("api", 5), Reserve: true, Shadow: true}, report)
	for range 2 {
		expect(t, serve(shadow, request()), 200, "RateLimit", "")
	}
	inShadow := func(*http.Request) string { return "shadow:192.0.2.1" }
	expect(t, serve(wrapWith(t, l, httplimit.Config{Limits: hourly("api", 5), Key: inShadow}, hello), request()), 429)
}
