package httplimit_test

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

func TestRefusalBodies(t *testing.T) {
	status := func(name string, source limiter.Source, exceeded bool) limiter.Status {
		lim := limiter.Limit{Name: name, Key: "secret", Count: 1, Burst: 1, Cost: 1, Period: time.Second}
		return limiter.Status{Limit: lim, Source: source, Exceeded: exceeded}
	}
	over, closed := status("é", limiter.SourceLocal, true), status("b", limiter.SourceFailClosed, false)
	fine, failure := status("c", limiter.SourceLocal, false), errors.New("secret")
	const types = `{"type":"https://iana.org/assignments/http-problem-types#`
	for _, test := range []struct {
		d          limiter.Decision
		code       int
		text, json string
	}{
		{
			limiter.Decision{Limits: []limiter.Status{over, closed, fine}, Err: failure}, 403, "Quota Exceeded",
			types + `quota-exceeded","title":"Quota Exceeded","status":403,"violated-policies":["%C3%A9"]}`,
		},
		{
			limiter.Decision{Limits: []limiter.Status{closed, fine}, Err: failure}, 503, "Temporary Reduced Capacity",
			types + `temporary-reduced-capacity","title":"Temporary Reduced Capacity","status":503,"violated-policies":["b"]}`,
		},
		{
			limiter.Decision{Err: fmt.Errorf("%w secret", limiter.ErrInvalidLimit)}, 500, "Internal Server Error",
			`{"type":"about:blank","title":"Internal Server Error","status":500}`,
		},
	} {
		for accept, want := range map[string]string{"text/plain": test.text, "application/json": test.json} {
			w, responder := httptest.NewRecorder(), httplimit.Responder{OverLimitStatus: 403}
			w.Header().Set("Cache-Control", "max-age=60")
			w.Header().Set("Content-Length", "1")
			responder.SetHeaders(w.Header(), test.d)
			responder.WriteRefusal(w, request("Accept", accept), test.d)
			expect(t, w, test.code, "Cache-Control", "no-store", "Content-Length", "")
			if w.Body.String() != want+"\n" {
				t.Errorf("body %s, want %s", w.Body, want)
			}
			if header := fmt.Sprint(w.Header()); strings.Contains(header, "secret") {
				t.Errorf("a key or an error is in %s", header)
			}
		}
	}
}

func TestAccept(t *testing.T) {
	for _, test := range []struct {
		lines []string
		json  bool
	}{
		{nil, true},
		{[]string{"*/*"}, true},
		{[]string{"application/*"}, true},
		{[]string{"Application/JSON; charset=utf-8"}, true},
		{[]string{"text/html", "application/problem+json;q=0.001"}, true},
		{[]string{"*/*;q=0, application/json"}, true},
		{[]string{"application/json;q=0, application/problem+json"}, true},
		{[]string{""}, false},
		{[]string{"text/html, application/json-seq"}, false},
		{[]string{"application/json;q=0"}, false},
		{[]string{"*/*, application/json ; v=1; Q=0.000"}, false},
		{[]string{"application/problem+json;q=0", "application/json"}, false},
	} {
		w, r := httptest.NewRecorder(), request()
		r.Header["Accept"] = test.lines
		httplimit.Responder{}.WriteRefusal(w, r, limiter.Decision{})
		want := map[bool]string{true: "application/problem+json", false: "text/plain; charset=utf-8"}[test.json]
		if got := w.Header().Get("Content-Type"); got != want {
			t.Errorf("Accept %q: got %s", test.lines, got)
		}
	}
}
