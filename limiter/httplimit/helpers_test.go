package httplimit_test

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

var hello = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "hello") })

func newLimiter(t *testing.T, config limiter.Config) *limiter.Limiter {
	t.Helper()
	config.Logger = slog.New(slog.DiscardHandler)
	l, err := limiter.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func wrapWith(t *testing.T, l *limiter.Limiter, config httplimit.Config, next http.Handler) http.Handler {
	t.Helper()
	limit, err := httplimit.New(l, config)
	if err != nil {
		t.Fatal(err)
	}
	return limit(next)
}

// wrap limits next with a Limiter of its own.
func wrap(t *testing.T, config httplimit.Config, next http.Handler) http.Handler {
	t.Helper()
	return wrapWith(t, newLimiter(t, limiter.Config{}), config, next)
}

func hourly(name string, count int64) []limiter.Limit {
	return []limiter.Limit{{Name: name, Count: count, Period: time.Hour}}
}

// request returns a GET from 192.0.2.1 with the given header names and values.
func request(header ...string) *http.Request {
	r := httptest.NewRequest("GET", "/", nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Add(header[i], header[i+1])
	}
	return r
}

func serve(h http.Handler, r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// expect checks the status, and header names and values. An empty value means no such field.
func expect(t *testing.T, w *httptest.ResponseRecorder, code int, header ...string) {
	t.Helper()
	if w.Code != code {
		t.Errorf("status %d, want %d", w.Code, code)
	}
	for i := 0; i < len(header); i += 2 {
		got, want := w.Result().Header.Values(header[i]), header[i+1]
		if want == "" && len(got) > 0 || want != "" && (len(got) != 1 || got[0] != want) {
			t.Errorf("%s: %q, want %q", header[i], got, want)
		}
	}
}
