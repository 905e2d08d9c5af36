package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
)

// viaGet asks an application for its route.
func (j job) viaGet() (decider, error) {
	return j.viaHTTP(func(int) string { return "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n" })
}

// viaCheck asks cellgate as a proxy does.
func (j job) viaCheck() (decider, error) {
	return j.viaHTTP(func(user int) string {
		return fmt.Sprintf("GET /check HTTP/1.1\r\nHost: localhost\r\nX-Forwarded-Uri: /\r\nX-User: %010d\r\n\r\n", user)
	})
}

// viaJSON uses the only HTTP route of envoyproxy/ratelimit.
func (j job) viaJSON() (decider, error) {
	return j.viaHTTP(func(user int) string {
		body := fmt.Sprintf(`{"domain":"api","descriptors":[{"entries":[{"key":"user","value":"%010d"}]}]}`, user)
		return fmt.Sprintf("POST /json HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
	})
}

// viaHTTP gives each caller a connection to the address in URL. http.Client would add its own goroutines
// to every request.
func (j job) viaHTTP(request func(key int) string) (decider, error) {
	conns, readers := make([]net.Conn, j.Callers), make([]*bufio.Reader, j.Callers)
	return func(_ context.Context, caller, key int) (err error) {
		if conns[caller] == nil {
			if conns[caller], err = net.Dial("tcp", j.URL); err != nil {
				return err
			}
			readers[caller] = bufio.NewReader(conns[caller])
		}
		if _, err := io.WriteString(conns[caller], request(key)); err != nil {
			return err
		}
		response, err := http.ReadResponse(readers[caller], nil)
		if err != nil {
			return err
		}
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("the answer is %s", response.Status)
		}
		_, err = io.Copy(io.Discard, response.Body)
		if response.Close { // as gunicorn's default worker does
			conns[caller].Close()
			conns[caller] = nil
		}
		return err
	}, nil
}
