package cellgate_test

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// idleTime is longer than the timeouts in the http block of forEachStreamingSite, and shorter than the site's.
const idleTime = 300 * time.Millisecond

// forEachStreamingSite runs a test for both examples, with and without TLS. The site passes everything
// on as it arrives, and the http block says otherwise.
func forEachStreamingSite(t *testing.T, application http.HandlerFunc, test func(*testing.T, net.Conn)) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	files := harness.MakeCertificates(t)
	for _, kind := range []proxyKind{nginxProxy, nginxBudget} {
		for scheme, edits := range map[string][]string{"http": nil, "https": nginxTLS()} {
			t.Run(kind.files[0]+"/"+scheme, func(t *testing.T) {
				p, _ := kind.withApplication(t, application).startWithCellgate(t, []string{slowExampleRules(t)}, append(edits,
					nginxHTTPLine, nginxHTTPLine+nginxCertificate(files)+"proxy_read_timeout 50ms; proxy_send_timeout 50ms; limit_rate 1k;",
					nginxSiteLine, nginxSiteLine+`
						proxy_read_timeout 1h; proxy_send_timeout 1h; limit_rate 0; client_max_body_size 1g;
						proxy_buffering off; proxy_request_buffering off; proxy_http_version 1.1;
						proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $http_connection;`)...)
				if scheme == "https" {
					p.secure = withTLS(&tls.Config{RootCAs: harness.RootsOf(t, files), ServerName: "localhost"})
				}
				conn := p.dial("127.0.0.1")
				defer conn.Close()
				test(t, conn)
			})
		}
	}
}

func readResponse(t *testing.T, from *bufio.Reader, status int) *http.Response {
	t.Helper()
	response, err := http.ReadResponse(from, nil)
	if err != nil || response.StatusCode != status || response.Header.Get("RateLimit") == "" {
		t.Fatalf("got %v, %v, want %d with a quota", response, err, status)
	}
	return response
}

func wantText(t *testing.T, from io.Reader, want string) {
	t.Helper()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(from, got); err != nil || string(got) != want {
		t.Fatalf("got %q, %v, want %q", got, err, want)
	}
}

func TestCellgateNginxPassesWebSockets(t *testing.T) {
	forEachStreamingSite(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Upgrade") != "websocket" || !strings.EqualFold(r.Header.Get("Connection"), "upgrade") {
			return
		}
		conn, buffered, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer conn.Close()
		fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n")
		_, _ = io.Copy(conn, buffered) // until the client leaves
	}, func(t *testing.T, conn net.Conn) {
		fmt.Fprint(conn, "GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"+demoKey+"\r\n\r\n")
		replies := bufio.NewReader(conn)
		readResponse(t, replies, http.StatusSwitchingProtocols)
		for _, wait := range []time.Duration{0, idleTime} {
			time.Sleep(wait)
			fmt.Fprint(conn, "a frame")
			wantText(t, replies, "a frame")
		}
	})
}

// TestCellgateNginxPassesEvents: each event arrives before the application writes the next.
func TestCellgateNginxPassesEvents(t *testing.T) {
	next := make(chan struct{})
	forEachStreamingSite(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "data: 1\n\n")
		w.(http.Flusher).Flush()
		select {
		case <-next:
			fmt.Fprint(w, "data: 2\n\n")
		case <-r.Context().Done():
		}
	}, func(t *testing.T, conn net.Conn) {
		fmt.Fprint(conn, "GET / HTTP/1.1\r\nHost: a\r\n"+demoKey+"\r\n\r\n")
		events := readResponse(t, bufio.NewReader(conn), http.StatusOK).Body
		wantText(t, events, "data: 1\n\n")
		time.Sleep(idleTime)
		select {
		case next <- struct{}{}:
		case <-time.After(harness.Patience):
			t.Fatal("nginx has ended the idle stream")
		}
		wantText(t, events, "data: 2\n\n")
	})
}

// TestCellgateNginxPassesUploads: the application gets the first part before the client sends the rest.
func TestCellgateNginxPassesUploads(t *testing.T) {
	begun := make(chan struct{}, 1)
	forEachStreamingSite(t, func(w http.ResponseWriter, r *http.Request) {
		first, _ := io.CopyN(io.Discard, r.Body, 1) // a short read shows in the answer
		begun <- struct{}{}
		rest, _ := io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, first+rest, " bytes")
	}, func(t *testing.T, conn net.Conn) {
		chunk, chunks := strings.Repeat("x", 1<<20), testenv.Size(20, 500)
		fmt.Fprint(conn, "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n"+demoKey+"\r\n\r\n")
		for i := range chunks {
			fmt.Fprintf(conn, "%x\r\n%s\r\n", len(chunk), chunk)
			if i == 0 {
				harness.WaitFor(t, "the upload reaches the application", func() bool { return len(begun) > 0 })
				<-begun
			}
		}
		fmt.Fprint(conn, "0\r\n\r\n")
		wantText(t, readResponse(t, bufio.NewReader(conn), http.StatusOK).Body, fmt.Sprint(chunks*len(chunk), " bytes"))
	})
}
