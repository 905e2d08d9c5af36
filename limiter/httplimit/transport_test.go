package httplimit_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

// A partner answers in memory, and notes when it was called.
type partner struct {
	start      time.Time
	calls      []string
	closedIdle bool
}

func (p *partner) RoundTrip(r *http.Request) (*http.Response, error) {
	p.calls = append(p.calls, r.URL.Host+" "+time.Since(p.start).String())
	return &http.Response{StatusCode: 200, Body: http.NoBody}, r.Context().Err()
}

func (p *partner) CloseIdleConnections() { p.closedIdle = true }

func pacedClient(t *testing.T, config httplimit.TransportConfig) (*http.Client, *partner) {
	t.Helper()
	p := &partner{start: time.Now()}
	config.Base = p
	transport, err := httplimit.NewTransport(newLimiter(t, limiter.Config{}), config)
	if err != nil {
		t.Fatal(err)
	}
	return &http.Client{Transport: transport}, p
}

var everySecond = []limiter.Limit{{Name: "partner", Count: 1, Period: time.Second}}

func TestTransportPacesEachHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, p := pacedClient(t, httplimit.TransportConfig{MaxWait: time.Minute, LimitsFunc: func(r *http.Request) []limiter.Limit {
			if r.URL.Path == "/exempt" {
				return nil
			}
			return everySecond
		}})
		for _, url := range []string{"a.test", "A.test", "b.test", "a.test/exempt", "a.test"} {
			if _, err := client.Get("http://" + url); err != nil {
				t.Fatal(err)
			}
		}
		if want := []string{"a.test 0s", "A.test 1s", "b.test 1s", "a.test 1s", "a.test 2s"}; !slices.Equal(p.calls, want) {
			t.Errorf("called %q, want %q", p.calls, want)
		}
		if client.CloseIdleConnections(); !p.closedIdle {
			t.Error("CloseIdleConnections does not reach Base")
		}
	})
}

func TestTransportKeyOfEachSpelling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, _ := pacedClient(t, httplimit.TransportConfig{Limits: everySecond, MaxWait: time.Millisecond})
		for _, spellings := range [][]string{
			{"https://a.test", "https://a.test:443", "HTTPS://A.test.:0443", "https://a.test:", "http://a.test:80"},
			{"https://a.test:8443", "https://a.test.:8443"},
			{"http://a.test:443"},
			{"https://[2001:db8::1]", "https://[2001:DB8::1]:443"},
		} {
			for i, url := range spellings {
				if _, err := client.Get(url); (err == nil) != (i == 0) {
					t.Errorf("%s after %q: %v", url, spellings[:i], err)
				}
			}
		}
	})
}

type watchedBody struct {
	io.Reader
	closed int
}

func (b *watchedBody) Close() error { b.closed++; return nil }

func TestTransportRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		maxWait, timeout, cancelAfter time.Duration
		want                          error
	}{
		"MaxWait":        {maxWait: time.Second / 2, want: context.DeadlineExceeded},
		"client timeout": {timeout: time.Second / 2, want: context.DeadlineExceeded},
		"cancelled":      {cancelAfter: time.Second / 2, want: context.Canceled},
	} {
		synctest.Test(t, func(t *testing.T) {
			client, p := pacedClient(t, httplimit.TransportConfig{Limits: everySecond, MaxWait: c.maxWait})
			client.Get("http://a.test")
			client.Timeout = c.timeout
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if c.cancelAfter > 0 {
				time.AfterFunc(c.cancelAfter, cancel)
			}
			body := &watchedBody{Reader: strings.NewReader("text")}
			r, _ := http.NewRequestWithContext(ctx, "POST", "http://a.test", body)
			_, err := client.Do(r)
			refusal, ok := errors.AsType[*httplimit.RefusalError](err)
			if !ok || !errors.Is(err, c.want) || os.IsTimeout(err) != (c.cancelAfter == 0) || !strings.Contains(err.Error(), `"partner"`) {
				t.Fatalf("%s: got %v", name, err)
			}
			if took := time.Since(p.start); took != c.cancelAfter || refusal.Decision.RetryAfter != time.Second-took || body.closed != 1 || len(p.calls) != 1 {
				t.Errorf("%s: took %v, closed the body %d times, called %q: %+v", name, took, body.closed, p.calls, refusal.Decision)
			}
		})
	}
}

func TestInvalidTransport(t *testing.T) {
	for want, config := range map[string]httplimit.TransportConfig{
		"either Limits": {},
		"Concurrency":   {Limits: oneAtATime},
		"MaxWait":       {Limits: everySecond, MaxWait: -1},
		"Count":         {Limits: hourly("api", 0)},
	} {
		if _, err := httplimit.NewTransport(newLimiter(t, limiter.Config{}), config); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error about %q", err, want)
		}
	}
}
