package inflight

import (
	"net"
	"net/http"
	"strings"
	"testing"
)

func TestHTTPRequestsGiveTheirMemoryBack(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b, claimed := New(testLimits), make(chan int, 1)
	server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		b.mu.Lock()
		defer b.mu.Unlock()
		claimed <- b.requests.used + b.largeUsed
	})}
	go b.ServeHTTP(server, listener)
	defer server.Close()

	client := &http.Client{Transport: &http.Transport{MaxConnsPerHost: 1}}
	for _, headerBytes := range []int{0, 60 << 10, 0, 1_000_000, 0} {
		request, _ := http.NewRequest(http.MethodGet, "http://"+listener.Addr().String(), nil)
		request.Header.Set("X", strings.Repeat("x", headerBytes))
		response, err := client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if got := <-claimed; got < Copies*headerBytes || got > (Copies+1)*headerBytes {
			t.Errorf("with a header of %d bytes, %d are claimed", headerBytes, got)
		}
	}
}
