package httplimit_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/limiter/httplimit"
)

func TestIdentitiesStayApart(t *testing.T) {
	megabyte := strings.Repeat("x", 1<<20)
	identities := []string{
		"", "a", "A", "{a}", "a}", "{", "a\n", "a\r\nb", "\x00", "\xff", "%FF", "a}:api:1/1h",
		megabyte, megabyte + "y", "192.0.2.1", "user@192.0.2.1", "@192.0.2.1", "unknown",
	}
	raw := func(r *http.Request) string { return r.Header.Get("User") }
	for name, key := range map[string]httplimit.KeyFunc{
		"Header": httplimit.Header("user", nil),
		"Join":   httplimit.Join(raw, httplimit.ClientAddress{}.Key),
		"raw":    func(r *http.Request) string { return "user:" + raw(r) },
	} {
		h := wrap(t, httplimit.Config{Limits: hourly("api", 1), Key: key}, hello)
		for _, want := range []int{200, 429} {
			for _, identity := range identities {
				if got := serve(h, request("User", identity)).Code; got != want {
					t.Errorf("%s, %.20q: got %d, want %d", name, identity, got, want)
				}
			}
		}
	}
}

func TestHeader(t *testing.T) {
	key := httplimit.Header("User", nil)
	alice, other := key(request("User", "alice")), request()
	other.RemoteAddr = "192.0.2.2:1"
	if key(request("User", "alice", "User", "more")) != alice {
		t.Error("a second line changed the key")
	}
	if key(request("User", "")) != key(request()) || key(request()) == key(other) {
		t.Error("a missing or empty header is not keyed by address")
	}
	if strings.Contains(alice, "alice") {
		t.Errorf("the key %q shows the value", alice)
	}
	if httplimit.Header("User", func(*http.Request) string { return alice })(request()) == alice {
		t.Error("a fallback reached the key of a value")
	}
	either := httplimit.Header("User", httplimit.Header("Team", nil))
	if either(request("User", "a")) == either(request("Team", "a")) {
		t.Error("two headers with one value share a key")
	}
}

func TestRoute(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle("GET /users/{id}", hello)
	mux.Handle("/files/{folder}/", hello)
	for _, test := range [][3]string{
		{"GET", "/users/1", "GET /users/{id}"},
		{"HEAD", "/users/2", "GET /users/{id}"},
		{"GET", "/a/../users/3", "GET /users/{id}"},
		{"GET", "/files/a", "/files/{folder}/"},
		{"CONNECT", "/files/a/", "/files/{folder}/"},
		{"CONNECT", "/files/a", ""},
		{"POST", "/users/1", ""},
		{"GET", "/missing", ""},
	} {
		if got := httplimit.Route(mux)(httptest.NewRequest(test[0], test[1], nil)); got != test[2] {
			t.Errorf("%s %s: got %q, want %q", test[0], test[1], got, test[2])
		}
	}
}

func TestRouteAroundAndInsideMux(t *testing.T) {
	around, inside := http.NewServeMux(), http.NewServeMux()
	limited := wrap(t, httplimit.Config{Limits: hourly("api", 1), Key: httplimit.Route(nil)}, hello)
	for _, pattern := range []string{"/a/{id}", "/b"} {
		around.Handle(pattern, hello)
		inside.Handle(pattern, limited)
	}
	config := httplimit.Config{Limits: hourly("api", 1), Key: httplimit.Route(around)}
	for _, h := range []http.Handler{wrap(t, config, around), inside} {
		expect(t, serve(h, httptest.NewRequest("GET", "/a/1", nil)), 200)
		expect(t, serve(h, httptest.NewRequest("GET", "/a/2", nil)), 429)
		expect(t, serve(h, httptest.NewRequest("GET", "/b", nil)), 200)
	}
}

func TestRouteWithoutPatternPanics(t *testing.T) {
	defer func() {
		if message := fmt.Sprint(recover()); !strings.Contains(message, "pass the ServeMux") {
			t.Errorf("recovered %s", message)
		}
	}()
	httplimit.Route(nil)(request())
}

func TestForgedForwardedFor(t *testing.T) {
	const victim, forger, proxy = "198.51.100.1", "203.0.113.7", "10.0.0.1"
	client := httplimit.ClientAddress{TrustedProxies: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}}
	h := wrap(t, httplimit.Config{Limits: hourly("api", 1), Key: client.Key}, hello)
	from := func(peer string, lines ...string) *httptest.ResponseRecorder {
		r := request("X-Real-IP", victim, "Forwarded", "for="+victim)
		r.RemoteAddr, r.Header["X-Forwarded-For"] = peer+":1", lines
		return serve(h, r)
	}
	expect(t, from(proxy, victim+", "+forger), 200)
	expect(t, from(proxy, victim, forger), 429)
	expect(t, from(proxy, victim+", "+proxy+", "+forger), 429)
	expect(t, from(forger, victim), 429)
	expect(t, from(proxy, victim), 200)
}

func TestDefaultKey(t *testing.T) {
	h := wrap(t, httplimit.Config{Limits: hourly("api", 1)}, hello)
	from := func(peer string) *httptest.ResponseRecorder {
		r := request("X-Forwarded-For", "198.51.100.1")
		r.RemoteAddr = peer
		return serve(h, r)
	}
	expect(t, from("[2001:db8::1]:1"), 200)
	expect(t, from("[2001:db8::2]:2"), 429)
	expect(t, from("[2001:db8:0:1::1]:1"), 200)
	expect(t, from("[64:ff9b::203.0.113.1]:1"), 200)
	expect(t, from("[64:ff9b::203.0.113.2]:1"), 200)
	expect(t, from("203.0.113.2:1"), 429)
	expect(t, from("@"), 503)
	for _, status := range []int{200, 429} { // without the header, all that have no address share a limit
		r := request()
		r.RemoteAddr = "@"
		expect(t, serve(h, r), status)
	}
}

func TestUnixSocket(t *testing.T) {
	ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.UnixAddr{Net: "unix"})
	r := request("X-Forwarded-For", "203.0.113.7").WithContext(ctx)
	for trust, want := range map[bool]string{false: "unknown", true: "203.0.113.7"} {
		if got := (httplimit.ClientAddress{TrustedProxies: []netip.Prefix{}, TrustUnixSocket: trust}).Key(r); got != want {
			t.Errorf("TrustUnixSocket %v: got %q, want %q", trust, got, want)
		}
	}
}

func TestAuthorizationHasOneKey(t *testing.T) {
	// The key is the hash of "Bearer t" itself, as releases have stored it.
	sum := sha256.Sum256([]byte("Bearer t"))
	key, want := httplimit.Header("Authorization", nil), fmt.Sprintf("authorization=%x", sum[:16])
	for value, same := range map[string]bool{"Bearer t": true, "bearer  t": true, "BEARER\tt": true, "Bearer T": false} {
		if got := key(request("Authorization", value)); (got == want) != same {
			t.Errorf("%q has the key %s", value, got)
		}
	}
}

func TestHostHeader(t *testing.T) {
	h := wrap(t, httplimit.Config{Limits: hourly("api", 1), Key: httplimit.Header("Host", nil)}, hello)
	expect(t, serve(h, httptest.NewRequest("GET", "http://a.test/", nil)), 200)
	expect(t, serve(h, httptest.NewRequest("GET", "http://b.test/", nil)), 200)
	expect(t, serve(h, httptest.NewRequest("GET", "http://A.test.:81/", nil)), 429)
}

func TestEmptyKeyCountsByAddress(t *testing.T) {
	h := wrap(t, httplimit.Config{Limits: hourly("api", 1), Key: func(*http.Request) string { return "" }}, hello)
	for _, want := range []int{200, 429} {
		for _, peer := range []string{"192.0.2.1:1", "192.0.2.2:1"} {
			r := request()
			r.RemoteAddr = peer
			expect(t, serve(h, r), want)
		}
	}
}
