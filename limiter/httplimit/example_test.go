package httplimit_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"time"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

func Example() {
	l, err := limiter.New(limiter.Config{}) // set URL to share limits between instances
	if err != nil {
		log.Fatal(err)
	}
	defer l.Close()
	limit, err := httplimit.New(l, httplimit.Config{
		Limits: []limiter.Limit{{Name: "api", Count: 2, Period: time.Hour}},
	})
	if err != nil {
		log.Fatal(err)
	}
	handler := limit(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(w, "hello")
	}))

	for range 3 {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
		fmt.Println(w.Code, w.Header().Get("X-RateLimit-Remaining"))
	}
	// Output:
	// 200 1
	// 200 0
	// 429 0
}

// Each API key has a limit on each route, and health checks are exempt.
func ExampleConfig_limitsFunc() {
	l, err := limiter.New(limiter.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer l.Close()
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("GET /users/{id}", func(http.ResponseWriter, *http.Request) {})

	limit, err := httplimit.New(l, httplimit.Config{
		Key: httplimit.Join(httplimit.Header("X-API-Key", nil), httplimit.Route(mux)),
		LimitsFunc: func(r *http.Request) []limiter.Limit {
			// The route, since a request with this path and another method may reach another handler.
			if _, route := mux.Handler(r); route == "GET /healthz" {
				return nil
			}
			return []limiter.Limit{{Name: "route", Count: 1, Period: time.Hour}}
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	handler := limit(mux)

	for _, path := range []string{"/users/1", "/users/2", "/healthz", "/healthz"} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", path, nil)
		r.Header.Set("X-API-Key", "alice")
		handler.ServeHTTP(w, r)
		fmt.Println(path, w.Code)
	}
	// Output:
	// /users/1 200
	// /users/2 429
	// /healthz 200
	// /healthz 200
}

// CORS preflights cost nothing if they are answered before the limit. A client gains nothing by making
// a request look like one, since it then never reaches the application. Refusals get the CORS header
// too, without which a browser would hide them from the page.
func Example_preflights() {
	l, err := limiter.New(limiter.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer l.Close()
	limit, err := httplimit.New(l, httplimit.Config{
		Limits: []limiter.Limit{{Name: "api", Count: 1, Period: time.Hour}},
	})
	if err != nil {
		log.Fatal(err)
	}
	cors := func(next http.Handler) http.Handler { // or the middleware of a CORS package
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Access-Control-Allow-Origin", "https://shop.example")
			w.Header().Set("Access-Control-Expose-Headers", "Retry-After, RateLimit, RateLimit-Policy")
			if r.Method == http.MethodOptions {
				w.WriteHeader(http.StatusNoContent)
				return
			}
			next.ServeHTTP(w, r)
		})
	}
	handler := cors(limit(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})))

	for _, method := range []string{"OPTIONS", "POST", "OPTIONS", "POST"} {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest(method, "/orders", nil))
		fmt.Println(method, w.Code)
	}
	// Output:
	// OPTIONS 204
	// POST 200
	// OPTIONS 204
	// POST 429
}

func ExampleClientAddress() {
	client := httplimit.ClientAddress{
		TrustedProxies: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")},
	}

	// The client made up the first entry, and the proxy appended the second.
	r := httptest.NewRequest("GET", "/", nil)
	r.RemoteAddr = "10.0.0.1:4711"
	r.Header.Set("X-Forwarded-For", "198.51.100.1, 2001:db8::7")
	fmt.Println(client.Addr(r), client.Key(r))
	// Output: 2001:db8::7 2001:db8::/64
}

func ExampleResponder() {
	l, err := limiter.New(limiter.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer l.Close()
	responder := httplimit.Responder{OverLimitStatus: http.StatusForbidden}
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)
	r.Header.Set("Accept", "text/plain")

	d := l.Allow(context.Background(), limiter.Limit{Name: "api", Count: 5, Period: time.Minute, Cost: 6})
	responder.SetHeaders(w.Header(), d)
	if !d.Allowed {
		responder.WriteRefusal(w, r, d)
	}
	fmt.Println(w.Code, w.Header().Get("RateLimit-Policy"), w.Body)
	// Output: 403 "api";q=5;w=60 Quota Exceeded
}

// The middleware charges an estimate, and the handler corrects it.
func ExampleReservationFromContext() {
	l, err := limiter.New(limiter.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer l.Close()
	limit, err := httplimit.New(l, httplimit.Config{
		Limits:  []limiter.Limit{{Name: "rows", Count: 100, Period: time.Hour, Cost: 10}},
		Reserve: true,
	})
	if err != nil {
		log.Fatal(err)
	}
	handler := limit(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		const rowsRead = 40
		httplimit.ReservationFromContext(r.Context()).Add(rowsRead, "rows")
	}))

	for range 2 {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
		fmt.Println(w.Header().Get("X-RateLimit-Remaining"))
	}
	// Output:
	// 90
	// 50
}

// The client sends at most 200 requests a second to each host, however many goroutines use it.
func ExampleNewTransport() {
	partner := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer partner.Close()
	l, _ := limiter.New(limiter.Config{})
	defer l.Close()

	transport, err := httplimit.NewTransport(l, httplimit.TransportConfig{
		Limits:  []limiter.Limit{{Name: "partner", Burst: 1, Count: 200, Period: time.Second}},
		MaxWait: time.Minute,
	})
	if err != nil {
		log.Fatal(err)
	}
	client := &http.Client{Transport: transport}
	for range 2 {
		response, err := client.Get(partner.URL)
		if err != nil {
			log.Fatal(err)
		}
		response.Body.Close()
		fmt.Println(response.Status)
	}
	// Output:
	// 200 OK
	// 200 OK
}
