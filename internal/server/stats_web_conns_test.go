package server

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
)

// TestProbesPassStalledConnections: however other clients stall, a probe on a new connection is
// answered, and the port stays within its limit.
func TestProbesPassStalledConnections(t *testing.T) {
	parallel(t)
	const maxWebConns = 16 // as package web says
	const request = "GET /healthz HTTP/1.1\r\nHost: a\r\n\r\n"
	for name, sent := range map[string]string{
		"keep-alive":       request,
		"silent":           "",
		"slow headers":     "GET /healthz HTTP/1.1\r\nHo",
		"slow second":      request + "GET /hea",
		"slow body":        "POST /command HTTP/1.1\r\nHost: localhost\r\nContent-Length: 99\r\n\r\n{",
		"slow unused body": "GET /healthz HTTP/1.1\r\nHost: a\r\nContent-Length: 99\r\n\r\n{",
	} {
		t.Run(name, func(t *testing.T) {
			s := startServer(t, withMetrics(t))
			address := fmt.Sprintf("127.0.0.1:%d", s.config().MetricsPort)
			var open atomic.Int64
			for range 3 * maxWebConns {
				nc, err := net.Dial("tcp", address)
				if err != nil {
					t.Fatal(err)
				}
				defer nc.Close()
				_, _ = io.WriteString(nc, sent) // the server may have closed it already
				open.Add(1)
				go func() {
					_, _ = io.Copy(io.Discard, nc)
					open.Add(-1)
				}()
			}
			kubelet := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
			for _, path := range []string{"/healthz", "/readyz", "/metrics"} {
				response, err := kubelet.Get("http://" + address + path)
				if err != nil {
					t.Fatal(err)
				}
				response.Body.Close()
				if response.StatusCode != http.StatusOK {
					t.Errorf("%s: %s", path, response.Status)
				}
			}
			eventually(t, "the surplus is closed", func() bool { return open.Load() <= maxWebConns })
		})
	}
}
