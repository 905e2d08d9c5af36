package httplimit_test

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

// sharedCases are those that the Python and Node packages pass too. The file explains its fields.
type sharedCases struct {
	Keys struct {
		Fields []struct{ Header, Value, Key string }
	}
	Addresses struct {
		Unlisted []struct {
			Peer         string
			ForwardedFor []string `json:"forwarded_for"`
			Unlisted     bool
		}
		Cases []struct {
			Peer, Key    string
			Trusted      []netip.Prefix
			TrustUnix    bool     `json:"trust_unix"`
			IPv6Bits     int      `json:"ipv6_bits"`
			ForwardedFor []string `json:"forwarded_for"`
		}
	}
	Headers struct {
		Responses, Policies []sharedResponse
		Accept              []struct {
			Accept []string
			JSON   bool
		}
	}
}

type sharedResponse struct {
	About, Body string
	NowMs       int64 `json:"now_ms"`
	Blocked     bool
	BanMs       int64 `json:"ban_ms"`
	Decisive    int
	Limits      []struct {
		Name, Rule, Source string
		Exceeded           bool
		Cost, Remaining    int64
		RetryAfterMs       int64 `json:"retry_after_ms"`
		ResetAfterMs       int64 `json:"reset_after_ms"`
	}
	Status     int
	Headers    map[string]string
	RetryAfter [2]int `json:"retry_after"`
}

func readSharedCases(t *testing.T) (cases sharedCases) {
	t.Helper()
	data, err := os.ReadFile("../../clients/testdata/cases.json")
	if err == nil {
		err = json.Unmarshal(data, &cases)
	}
	if err != nil || min(len(cases.Keys.Fields), len(cases.Addresses.Cases), len(cases.Headers.Responses), len(cases.Headers.Accept)) == 0 {
		t.Fatalf("no cases: %v", err)
	}
	return cases
}

func TestSharedFieldKeys(t *testing.T) {
	for _, c := range readSharedCases(t).Keys.Fields {
		if got := httplimit.Header(c.Header, nil)(request(c.Header, c.Value)); got != c.Key {
			t.Errorf("%s: %q has the key %q, want %q", c.Header, c.Value, got, c.Key)
		}
	}
}

func TestSharedAddresses(t *testing.T) {
	for _, c := range readSharedCases(t).Addresses.Cases {
		r := request()
		r.RemoteAddr, r.Header["X-Forwarded-For"] = c.Peer, c.ForwardedFor
		if c.Peer == "" {
			r = r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, &net.UnixAddr{}))
		}
		address := httplimit.ClientAddress{TrustedProxies: c.Trusted, TrustUnixSocket: c.TrustUnix, IPv6Bits: c.IPv6Bits}
		if got := address.Key(r); got != c.Key {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

// The mistake must show in any key that a program builds from the address.
func TestSharedUnlistedProxies(t *testing.T) {
	route := func(*http.Request) string { return "/" }
	h := wrap(t, httplimit.Config{Limits: hourly("api", 1000), Key: httplimit.Join(httplimit.Header("X-API-Key", nil), route)}, hello)
	for _, c := range readSharedCases(t).Addresses.Unlisted {
		r := request()
		r.RemoteAddr, r.Header["X-Forwarded-For"] = c.Peer, c.ForwardedFor
		setting := map[bool]string{true: "TrustUnixSocket", false: "TrustedProxies"}[c.Peer == ""]
		w := serve(h, r)
		if refused := w.Code == http.StatusServiceUnavailable; refused != c.Unlisted || refused && !strings.Contains(w.Body.String(), setting) {
			t.Errorf("%+v: got %d %s", c, w.Code, w.Body)
		}
	}
}

func TestTrustInUnixSocketsListsNoOtherProxy(t *testing.T) {
	h := wrap(t, httplimit.Config{Limits: hourly("api", 9), Key: httplimit.ClientAddress{TrustUnixSocket: true}.Key}, hello)
	for peer, status := range map[string]int{"@": 200, "10.0.0.1:1": 503} {
		r := request("X-Forwarded-For", "203.0.113.7")
		r.RemoteAddr = peer
		expect(t, serve(h, r), status)
	}
}

func (c *sharedResponse) decision(t *testing.T) limiter.Decision {
	d := limiter.Decision{Allowed: c.Status == http.StatusOK, Decisive: c.Decisive, Blocked: c.Blocked}
	for _, l := range c.Limits {
		lim, err := limiter.ParseRule(l.Rule)
		if err != nil && l.Rule != "" {
			t.Fatal(err)
		}
		lim.Name, lim.Burst, lim.Cost, lim.Free = l.Name, cmp.Or(lim.Burst, lim.Count), l.Cost, l.Cost == 0
		s := limiter.Status{
			Limit: lim, Exceeded: l.Exceeded, Remaining: l.Remaining,
			RetryAfter: time.Duration(max(l.RetryAfterMs, 0)) * time.Millisecond,
			ResetAfter: time.Duration(l.ResetAfterMs) * time.Millisecond,
		}
		for s.Source.String() != l.Source {
			if s.Source++; s.Source == 0 {
				t.Fatalf("unknown source %q", l.Source)
			}
		}
		d.Limits = append(d.Limits, s)
	}
	if c.Decisive >= 0 {
		d.RetryAfter = cmp.Or(time.Duration(c.BanMs)*time.Millisecond, d.Limits[c.Decisive].RetryAfter)
	}
	return d
}

func TestSharedResponses(t *testing.T) {
	cases := readSharedCases(t).Headers
	for _, c := range append(cases.Responses, cases.Policies...) {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(time.UnixMilli(c.NowMs)))
			d, w := c.decision(t), httptest.NewRecorder()
			httplimit.Responder{}.SetHeaders(w.Header(), d)
			got := map[string]string{}
			for name := range w.Header() {
				got[strings.ToLower(name)] = w.Header().Get(name)
			}
			if wait, _ := strconv.Atoi(got["retry-after"]); wait < c.RetryAfter[0] || wait > c.RetryAfter[1] {
				t.Errorf("%s: Retry-After %d, want %v", c.About, wait, c.RetryAfter)
			}
			if delete(got, "retry-after"); !maps.Equal(got, c.Headers) {
				t.Errorf("%s: got %q, want %q", c.About, got, c.Headers)
			}
			if !d.Allowed {
				httplimit.Responder{}.WriteRefusal(w, request(), d)
			}
			if w.Code != c.Status || w.Body.String() != c.Body {
				t.Errorf("%s: got %d %q, want %d %q", c.About, w.Code, w.Body, c.Status, c.Body)
			}
		})
	}
}

func TestSharedAccept(t *testing.T) {
	for _, c := range readSharedCases(t).Headers.Accept {
		r, w := request(), httptest.NewRecorder()
		r.Header["Accept"] = c.Accept
		httplimit.Responder{}.WriteRefusal(w, r, limiter.Decision{})
		if got := w.Header().Get("Content-Type"); (got == "application/problem+json") != c.JSON {
			t.Errorf("Accept %q gets %s", c.Accept, got)
		}
	}
}
