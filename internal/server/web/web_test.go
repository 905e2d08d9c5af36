package web

import (
	"bufio"
	"cmp"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/internal/server/unittest"
)

// open serves on loopback until the test ends.
func open(t *testing.T, options Options) (p *Port, address string) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	options.Listeners = []net.Listener{listener}
	options.Log, _ = unittest.Log(t)
	options.Metrics = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "up 1\n") })
	options.Stats, options.UsedMemory = new(stats.Registry), func() int64 { return 0 }
	if options.ACL == nil {
		options.ACL = users(t)
	}
	if options.View == nil {
		options.View = func() *cluster.View { return nil }
	}
	p = Open(options)
	t.Cleanup(p.Close)
	return p, listener.Addr().String()
}

func TestRoutes(t *testing.T) {
	for _, row := range []struct {
		request      string
		obstacles    []string
		nodes        string // empty outside a cluster
		status       int
		body, header string // a part of each
	}{
		{request: "GET /metrics", status: 200, body: "up 1\n"},
		{request: "GET /healthz", obstacles: []string{"loading"}, status: 200, body: "ok\n"},
		{request: "GET /readyz", status: 200, body: "ready\n"},
		{request: "GET /readyz", obstacles: []string{"loading"}, status: 503, body: "loading\n"},
		{request: "GET /readyz", obstacles: []string{"loading", "no master"}, status: 503, body: "loading\nno master\n"},
		{request: "GET /cluster", status: 404},
		{request: "GET /cluster", nodes: "<html>", status: 200, body: "<html>", header: "Content-Type: text/plain"},
		{request: "GET /", status: 200, body: "console.js", header: "Content-Security-Policy: default-src 'none';"},
		{request: "GET /console.js", status: 200, header: "X-Content-Type-Options: nosniff"},
		{request: "GET /history", status: 200, body: "[", header: "Content-Type: application/json"},
		{request: "GET /command", status: 404},
		{request: "POST /metrics", status: 405},
	} {
		_, address := open(t, Options{
			Obstacles: func() []string { return row.obstacles },
			Nodes:     func() (string, bool) { return row.nodes, row.nodes != "" },
		})
		method, path, _ := strings.Cut(row.request, " ")
		response, body := dial(t, address).send(t, method, path, "", nil)
		name, value, _ := strings.Cut(row.header, ": ")
		if response.StatusCode != row.status || !strings.Contains(body, row.body) || !strings.HasPrefix(response.Header.Get(name), value) {
			t.Errorf("%+v: %s %v %.100q", row, response.Status, response.Header, body)
		}
	}
}

func TestCloseEndsConnections(t *testing.T) {
	p, address := open(t, Options{})
	b := dial(t, address)
	b.send(t, "GET", "/healthz", "", nil)
	p.Close()
	if _, err := b.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("an idle connection after Close: %v", err)
	}
}

// A browser is one HTTP connection.
type browser struct{ net.Conn }

func dial(t *testing.T, address string) browser {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(30 * time.Second)) // less than the port's idle timeout
	return browser{conn}
}

func (b browser) send(t *testing.T, method, path, body string, header http.Header) (*http.Response, string) {
	t.Helper()
	request := httptest.NewRequest(method, "http://"+b.RemoteAddr().String()+path, strings.NewReader(body))
	request.Header, request.Host = header, cmp.Or(header.Get("Host"), request.Host)
	if err := request.Write(b); err != nil {
		t.Fatal(err)
	}
	response, err := http.ReadResponse(bufio.NewReader(b), request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response, string(text)
}
