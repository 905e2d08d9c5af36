package httplimit_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"regexp"
	"testing"

	"github.com/cellserver/cellserver/limiter/httplimit"
)

func TestAllowedResponseGainsOnlyTheQuota(t *testing.T) {
	varying := regexp.MustCompile(`(?im)^(date|(x-)?ratelimit[a-z-]*): .*\n`)
	fetch := func(h http.Handler) string {
		server := httptest.NewServer(h)
		defer server.Close()
		response, err := server.Client().Get(server.URL)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		dump, err := httputil.DumpResponse(response, true)
		if err != nil {
			t.Fatal(err)
		}
		return varying.ReplaceAllString(string(dump), "")
	}
	for name, h := range map[string]http.HandlerFunc{
		"nothing": func(http.ResponseWriter, *http.Request) {},
		"error":   http.NotFound,
		"own fields": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Cache-Control", "max-age=60")
			w.Header().Set("Retry-After", "7")
			w.Header()["Set-Cookie"] = []string{"a=1", "b=2"}
			io.WriteString(w, "<html>")
		},
		"stream": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Trailer", "X-Cost")
			w.(http.Flusher).Flush()
			io.WriteString(w, "token")
			w.Header().Set("X-Cost", "1")
		},
	} {
		if bare, limited := fetch(h), fetch(wrap(t, httplimit.Config{Limits: hourly("api", 1)}, h)); limited != bare {
			t.Errorf("%s: got\n%s\nwant\n%s", name, limited, bare)
		}
	}
}

func TestKeyIsTheHeaderThatAuthenticationHasSet(t *testing.T) {
	limited := wrap(t, httplimit.Config{Limits: hourly("api", 2), Key: httplimit.Header("X-User", nil)}, hello)
	for i, code := range []int{200, 200, 429} {
		r := request("X-User", fmt.Sprint("invented", i), "X-User", fmt.Sprint("repeated", i))
		r.Header.Set("X-User", "alice")
		expect(t, serve(limited, r), code)
	}
}

func TestRequestThatIsDispatchedAgainCountsAgain(t *testing.T) {
	limited, r := wrap(t, httplimit.Config{Limits: hourly("api", 2)}, hello), request()
	for _, code := range []int{200, 200, 429, 429} {
		expect(t, serve(limited, r), code)
	}
}

func TestClientThatIsGoneKeepsItsKey(t *testing.T) {
	arrived, keys := make(chan struct{}), make(chan string, 1)
	limited := wrap(t, httplimit.Config{Limits: hourly("api", 1)}, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		d, _ := httplimit.FromContext(r.Context(), "api")
		keys <- d.Limits[0].Key
	}))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		close(arrived)
		<-r.Context().Done() // like slow authentication
		limited.ServeHTTP(w, r)
	}))
	defer server.Close()
	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	io.WriteString(conn, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	<-arrived
	conn.(*net.TCPConn).SetLinger(0)
	conn.Close()
	if key := <-keys; key != "127.0.0.1" {
		t.Errorf("the key is %q", key)
	}
}
