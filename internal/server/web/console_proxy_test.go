package web

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestSignsOfAProxy(t *testing.T) {
	for header, want := range map[string]bool{
		"Forwarded: for=127.0.0.1": true, "X-Forwarded-For: 127.0.0.1": true, "x-forwarded-host: ": true, "X-Forwarded-Proto: https": true,
		"X-Real-IP: 127.0.0.1": true, "Via: 1.1 caddy": true, "CF-Connecting-IP: ::1": true, "X-Envoy-Internal: true": true,
		"Origin: https://support.test": true, "Origin: http://localhost:8000": true, "Referer: http://support.test/limits/": true,
		"Origin: http://localhost:9121": false, "Referer: http://LOCALHOST:9121/": false, "Origin: null": false, "Connection: close": false,
	} {
		r := httptest.NewRequest("POST", "http://localhost:9121/command", nil)
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Set(name, value)
		if isProxied(r) != want {
			t.Errorf("%s: want %v", header, want)
		}
		if r.ProtoMinor = 0; !isProxied(r) {
			t.Errorf("%s in HTTP/1.0 counts as direct", header)
		}
	}
}

// TestProxiedRequestsNeedAPassword: they also get the proxy's address, whatever their headers say.
func TestProxiedRequestsNeedAPassword(t *testing.T) {
	peers := make(chan string, 1)
	_, address := open(t, Options{ACL: users(t), Accept: func(conn net.Conn) {
		peers <- conn.RemoteAddr().String()
		answering(make(chan string, 1), "+OK", ":1")(conn)
	}})
	for path, header := range map[string]http.Header{"/command": {"X-Forwarded-For": {"192.0.2.7"}}, "/proxy/command": nil} {
		for credentials, want := range map[string]string{
			``:                                    errProxyNeedsPassword.Error(),
			`"Password":"made up",`:               "and this user has none",
			`"User":"alice","Password":"secret",`: `{"reply":1}`,
		} {
			b := dial(t, address)
			if _, body := b.send(t, "POST", path, `{`+credentials+`"Words":["DEL","k"]}`, header); !strings.Contains(body, want) {
				t.Errorf("%s with %s: %s", path, credentials, body)
			} else if credentials != "" {
				if got := <-peers; got != "proxy@"+b.LocalAddr().String() {
					t.Errorf("%s: the client's address is %s", path, got)
				}
			}
		}
	}
}

func TestProxyPathShowsOnlyThePageWithoutAPassword(t *testing.T) {
	_, address := open(t, Options{
		ACL: users(t), Accept: func(conn net.Conn) { answering(make(chan string, 1), "+OK")(conn) },
		Obstacles: func() []string { return nil }, Nodes: func() (string, bool) { return "", true },
	})
	expect := func(path string, header http.Header, want int) {
		t.Helper()
		if response, body := dial(t, address).send(t, "GET", path, "", header); response.StatusCode != want {
			t.Errorf("%s with %v: %s %.100q", path, header, response.Status, body)
		}
	}
	for _, path := range []string{"/metrics", "/%6detrics", "/history", "/cluster", "/healthz", "/readyz"} {
		expect("/proxy"+path, nil, 403)
		expect("/proxy"+path, http.Header{signInHeader: {"Password=made+up"}}, 403)
		expect("/proxy"+path, http.Header{signInHeader: {"User=alice&Password=secret"}}, 200)
		expect(path, http.Header{"X-Forwarded-Proto": {"http"}}, 200) // as scrapes and probes in a service mesh
	}
	expect("/proxy/", nil, 200)
	expect("/proxy/console.js", nil, 200)
	expect("/proxy/proxy/metrics", nil, 404)
}
