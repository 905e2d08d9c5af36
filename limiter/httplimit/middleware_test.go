package httplimit_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/httplimit"
	"github.com/cellserver/cellserver/limiter/internal/shadow"
)

func TestAllowsThenRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := wrap(t, httplimit.Config{Limits: hourly("api", 2)}, hello)
		in := func(seconds int64) string { return strconv.FormatInt(time.Now().Unix()+seconds, 10) }
		expect(t, serve(h, request()), 200,
			"RateLimit-Policy", `"api";q=2;w=3600`, "RateLimit", `"api";r=1;t=1800;a=1;w=1800`,
			"X-RateLimit-Limit", "2", "X-RateLimit-Remaining", "1", "X-RateLimit-Reset", in(1800),
			"Retry-After", "", "Cache-Control", "")
		expect(t, serve(h, request()), 200, "RateLimit", `"api";r=0;t=1800;a=0;w=1800`, "X-RateLimit-Reset", in(3600))

		w := serve(h, request())
		expect(t, w, 429, "RateLimit", `"api";r=0;t=1800;a=0;w=1800`, "X-RateLimit-Remaining", "0",
			"Cache-Control", "no-store", "Content-Type", "application/problem+json")
		wait, _ := strconv.Atoi(w.Header().Get("Retry-After"))
		if wait < 1800 || wait > 2160 {
			t.Errorf("Retry-After %d, want 1800 to 2160", wait)
		}
		time.Sleep(time.Duration(wait) * time.Second)
		expect(t, serve(h, request()), 200)
	})
}

func TestNewRejects(t *testing.T) {
	l := newLimiter(t, limiter.Config{})
	none := func(*http.Request) []limiter.Limit { return nil }
	withStatus := func(code int) httplimit.Config {
		return httplimit.Config{LimitsFunc: none, Responder: httplimit.Responder{OverLimitStatus: code}}
	}
	for name, config := range map[string]httplimit.Config{
		"no limits":  {},
		"both":       {Limits: hourly("a", 1), LimitsFunc: none},
		"repeated":   {Limits: slices.Repeat(hourly("a", 1), 2)},
		"status 399": withStatus(399),
		"status 600": withStatus(600),
	} {
		if _, err := httplimit.New(l, config); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
	wrapWith(t, l, withStatus(400), hello)
	wrapWith(t, l, withStatus(599), hello)
	if _, err := httplimit.New(l, httplimit.Config{Limits: hourly("a", 0)}); !errors.Is(err, limiter.ErrInvalidLimit) {
		t.Errorf("invalid limit: got %v", err)
	}
	if _, err := httplimit.New(nil, httplimit.Config{LimitsFunc: none}); err == nil {
		t.Error("nil Limiter: no error")
	}
}

func TestLimitsFunc(t *testing.T) {
	plans := map[string][]limiter.Limit{"free": hourly("free", 1), "broken": hourly("broken", 0)}
	h := wrap(t, httplimit.Config{
		Key:        httplimit.Header("User", nil),
		LimitsFunc: func(r *http.Request) []limiter.Limit { return plans[r.Header.Get("Plan")] },
	}, hello)
	expect(t, serve(h, request("Plan", "free", "User", "a")), 200)
	expect(t, serve(h, request("Plan", "free", "User", "a")), 429)
	expect(t, serve(h, request("Plan", "free", "User", "b")), 200)
	expect(t, serve(h, request("User", "a")), 200, "RateLimit-Policy", "", "X-RateLimit-Limit", "")
	expect(t, serve(h, request("Plan", "broken")), 500,
		"RateLimit-Policy", "", "RateLimit", "", "Retry-After", "", "Cache-Control", "no-store")
	if key := plans["free"][0].Key; key != "" {
		t.Errorf("the caller's slice got the key %q", key)
	}
}

func TestLimitWithKeyIsShared(t *testing.T) {
	limits := append(hourly("each", 1), limiter.Limit{Name: "all", Key: "all", Count: 2, Period: time.Hour})
	h := wrap(t, httplimit.Config{Limits: limits, Key: httplimit.Header("User", nil)}, hello)
	limits[1].Count = 100 // New has made a copy
	expect(t, serve(h, request("User", "a")), 200)
	expect(t, serve(h, request("User", "a")), 429)
	expect(t, serve(h, request("User", "b")), 200)
	expect(t, serve(h, request("User", "c")), 429)
}

func TestCallThatCanNeverPass(t *testing.T) {
	limits := hourly("api", 5)
	limits[0].Cost = 6
	w := serve(wrap(t, httplimit.Config{Limits: limits}, hello), request())
	expect(t, w, 429, "Retry-After", "", "RateLimit", `"api";r=5;a=5`)
}

func TestEndedContext(t *testing.T) {
	h := wrap(t, httplimit.Config{Limits: hourly("api", 1)}, hello)
	expired, cancel := context.WithTimeout(t.Context(), -time.Second)
	defer cancel()
	expect(t, serve(h, request().WithContext(expired)), 503, "Retry-After", "", "RateLimit", "", "Cache-Control", "no-store")

	// This is all that a handler sees of a client that has closed its half of the connection.
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	expect(t, serve(h, request().WithContext(cancelled)), 200)
	expect(t, serve(h, request().WithContext(cancelled)), 429)
}

func TestStoreIsDown(t *testing.T) {
	address := testenv.Address(testenv.FreePort(t))
	l := newLimiter(t, limiter.Config{URL: "redis://" + address})
	with := func(mode limiter.FailureMode) http.Handler {
		limits := hourly("api", 1)
		limits[0].OnFailure = mode
		return wrapWith(t, l, httplimit.Config{Limits: limits}, hello)
	}
	const policy = `"api";q=1;w=3600`
	w := serve(with(limiter.FailClosed), request())
	expect(t, w, 503, "RateLimit-Policy", policy, "RateLimit", "", "X-RateLimit-Limit", "",
		"Retry-After", "", "Cache-Control", "no-store")
	if response := fmt.Sprint(w.Header(), w.Body); strings.Contains(response, address) ||
		strings.Contains(response, "192.0.2.1") || !strings.Contains(response, `"violated-policies":["api"]`) {
		t.Errorf("got %s", response)
	}
	expect(t, serve(with(limiter.FailOpen), request()), 200,
		"RateLimit-Policy", policy, "RateLimit", "", "X-RateLimit-Limit", "")
	expect(t, serve(with(limiter.FailLocal), request()), 200, "X-RateLimit-Remaining", "0")
	expect(t, serve(with(limiter.FailLocal), request()), 429)

	l.Close()
	expect(t, serve(with(limiter.FailOpen), request()), 503)
	expect(t, serve(wrapWith(t, l, httplimit.Config{Limits: hourly("api", 1), Shadow: true}, hello), request()), 200)
}

type markRecorder struct{ marks []bool }

func (m *markRecorder) ObserveHealth(string, error) {}

func (m *markRecorder) ObserveDecision(ctx context.Context, _ limiter.Decision, _ time.Duration) {
	m.marks = append(m.marks, shadow.Marked(ctx))
}

func TestShadow(t *testing.T) {
	var observer markRecorder
	var allowed []bool
	l := newLimiter(t, limiter.Config{Observer: &observer})
	h := wrapWith(t, l, httplimit.Config{Limits: hourly("new", 1), Shadow: true},
		http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			d, _ := httplimit.FromContext(r.Context(), "new")
			allowed = append(allowed, d.Allowed)
			l.Allow(r.Context(), hourly("own", 5)...)
		}))
	for range 2 {
		if w := serve(h, request()); w.Code != 200 || len(w.Header()) > 0 {
			t.Errorf("got %d with %v", w.Code, w.Header())
		}
	}
	if !slices.Equal(allowed, []bool{true, false}) {
		t.Errorf("the handler saw Allowed %v", allowed)
	}
	if !slices.Equal(observer.marks, []bool{true, false, true, false}) {
		t.Errorf("marks %v, want them on the middleware's calls only", observer.marks)
	}
}

func TestShadowChangesNoRealUsage(t *testing.T) {
	own, shared := hourly("own", 1)[0], limiter.Limit{Name: "shared", Key: "all", Count: 1, Period: time.Hour}
	policy := limiter.Policy{Name: "login", Fallback: hourly("tries", 1)}
	ofOrganisation := limiter.Policy{Name: "api", Key: "acme", Fallback: hourly("calls", 1)}
	mixed := func(*http.Request) []limiter.LimitOrPolicy {
		return []limiter.LimitOrPolicy{own, &shared, policy, &ofOrganisation}
	}
	for _, config := range []httplimit.Config{
		{Limits: []limiter.Limit{own, shared}}, {Policies: []limiter.Policy{policy, ofOrganisation}}, {MixedFunc: mixed},
	} {
		l, trial := newLimiter(t, limiter.Config{}), config
		trial.Shadow = true
		expect(t, serve(wrapWith(t, l, trial, hello), request()), 200)
		expect(t, serve(wrapWith(t, l, config, hello), request()), 200)
		expect(t, serve(wrapWith(t, l, config, hello), request()), 429)
	}
}

func TestNested(t *testing.T) {
	nest := func(t *testing.T, outer, inner []limiter.Limit, next http.Handler) http.Handler {
		return wrap(t, httplimit.Config{Limits: outer}, wrap(t, httplimit.Config{Limits: inner}, next))
	}
	synctest.Test(t, func(t *testing.T) {
		expect(t, serve(nest(t, hourly("a", 2), hourly("b", 10), hello), request()), 200,
			"RateLimit-Policy", `"a";q=2;w=3600, "b";q=10;w=3600`,
			"RateLimit", `"a";r=1;t=1800;a=1;w=1800, "b";r=9;t=360;a=9;w=360`,
			"X-RateLimit-Limit", "2", "X-RateLimit-Remaining", "1")
		expect(t, serve(nest(t, hourly("a", 10), hourly("b", 2), hello), request()), 200,
			"X-RateLimit-Limit", "2", "X-RateLimit-Remaining", "1")

		// The inner limit refuses for a second, but the request took the outer one's last token.
		h := nest(t, hourly("a", 2), []limiter.Limit{{Name: "b", Count: 1, Period: time.Second}}, hello)
		serve(h, request())
		expect(t, serve(h, request()), 429, "Retry-After", "1800", "X-RateLimit-Limit", "1")

		// An outer limit with tokens left does not delay the retry, whatever its name.
		h = nest(t, hourly(`";r=0;t=999;a=0;w=999, "`, 3), []limiter.Limit{{Name: "b", Count: 1, Period: time.Second}}, hello)
		serve(h, request())
		if wait := serve(h, request()).Header().Get("Retry-After"); wait != "1" && wait != "2" {
			t.Errorf("Retry-After %q, want 1 or 2", wait)
		}

		remaining := map[string]int64{}
		record := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			for _, name := range []string{"a", "b", "c"} {
				if d, ok := httplimit.FromContext(r.Context(), name); ok {
					remaining[name] = d.Limits[0].Remaining
				}
			}
		})
		serve(nest(t, hourly("a", 2), hourly("b", 10), record), request())
		if len(remaining) != 2 || remaining["a"] != 1 || remaining["b"] != 9 {
			t.Errorf("the handler found %v", remaining)
		}
	})
}

func TestOnRefusal(t *testing.T) {
	h := wrap(t, httplimit.Config{
		Limits: hourly("api", 1),
		OnRefusal: func(w http.ResponseWriter, _ *http.Request, d limiter.Decision) {
			http.Error(w, d.Limits[d.Decisive].Name, http.StatusTeapot)
		},
	}, hello)
	expect(t, serve(h, request()), 200)
	w := serve(h, request())
	expect(t, w, 418, "Cache-Control", "no-store", "X-RateLimit-Remaining", "0")
	if w.Body.String() != "api\n" || w.Header().Get("Retry-After") == "" {
		t.Errorf("got %q with %v", w.Body, w.Header())
	}
}

func TestConcurrentRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var served atomic.Int64
		h := wrap(t, httplimit.Config{Limits: hourly("api", 5), Key: httplimit.Header("User", nil)},
			http.HandlerFunc(func(http.ResponseWriter, *http.Request) { served.Add(1) }))
		var wg sync.WaitGroup
		for i := range 100 {
			wg.Go(func() { serve(h, request("User", strconv.Itoa(i%4))) })
		}
		wg.Wait()
		if served.Load() != 20 {
			t.Errorf("served %d requests, want 5 for each of 4 users", served.Load())
		}
	})
}
