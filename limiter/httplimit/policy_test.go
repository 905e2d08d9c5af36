package httplimit_test

import (
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

// A request reserves an estimate from the customer's budget, and its handler reports the cost.
func ExampleConfig_policies() {
	l, err := limiter.New(limiter.Config{}) // with a URL, the server's policy replaces Fallback
	if err != nil {
		log.Fatal(err)
	}
	defer l.Close()
	fallback := []limiter.Limit{{Count: 1000, Period: 1000 * time.Hour}}
	limit, err := httplimit.New(l, httplimit.Config{
		Policies: []limiter.Policy{{Name: "tokens", Cost: 500, Fallback: fallback}},
		Reserve:  true,
		Key:      func(*http.Request) string { return "acme" }, // the customer that has signed in
	})
	if err != nil {
		log.Fatal(err)
	}
	handler := limit(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		reservation := httplimit.ReservationFromContext(r.Context()) // it is settled when the handler ends
		for _, word := range []string{"a", "streamed", "answer"} {
			reservation.Add(100)
			fmt.Fprintln(w, word)
			http.NewResponseController(w).Flush()
		}
	}))

	for range 3 {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
		fmt.Println(w.Code, w.Header().Get("X-RateLimit-Remaining"))
	}
	// Output:
	// 200 500
	// 200 200
	// 429 400
}

func TestPolicyConfig(t *testing.T) {
	l, api := newLimiter(t, limiter.Config{}), []limiter.Policy{{Name: "api"}}
	none := func(*http.Request) []limiter.Policy { return nil }
	for i, config := range []httplimit.Config{
		{Policies: api, PoliciesFunc: none}, {Policies: api, Limits: hourly("api", 1)}, {Policies: []limiter.Policy{{}}},
	} {
		if _, err := httplimit.New(l, config); err == nil {
			t.Errorf("config %d is accepted", i)
		}
	}
	expect(t, serve(wrapWith(t, l, httplimit.Config{PoliciesFunc: none}, hello), request()), 200)
	expect(t, serve(wrapWith(t, l, httplimit.Config{Policies: api, Shadow: true}, hello), request()), 200)

	w := serve(wrapWith(t, l, httplimit.Config{Policies: api}, hello), request())
	if expect(t, w, 503, "RateLimit-Policy", "", "Retry-After", ""); !strings.Contains(w.Body.String(), `["api"]`) {
		t.Error(w.Body)
	}
}

func TestHeadersOfARuleThatCannotBeRead(t *testing.T) {
	lim := limiter.Limit{Name: "api/a", Count: 10, Burst: 10, Algorithm: limiter.Window}
	s := limiter.Status{Limit: lim, Source: limiter.SourceStore, Remaining: 4, ResetAfter: time.Minute}
	w := httptest.NewRecorder()
	httplimit.Responder{}.SetHeaders(w.Header(), limiter.Decision{Allowed: true, Limits: []limiter.Status{s}})
	expect(t, w, 200, "RateLimit-Policy", `"api/a";q=10`, "RateLimit", `"api/a";r=4;t=60;a=4;w=60`)
}

// A bubble's time begins on 1 January 2000.
func TestBillingDayHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * 60 * 60
		time.Sleep(31 * day * time.Second) // this month began on 31 January, and ends on 29 February
		plan := limiter.Limit{Name: "plan", Count: 9, Algorithm: limiter.Window, Calendar: limiter.Month, FirstDay: 31}
		expect(t, serve(wrap(t, httplimit.Config{Limits: []limiter.Limit{plan}}, hello), request()), 200,
			"RateLimit-Policy", `"plan";q=9;w=`+strconv.Itoa(29*day), "RateLimit", `"plan";r=8;t=2419200;a=8;w=2419200`) // 28 days
		plan.FirstDay = 15
		expect(t, serve(wrap(t, httplimit.Config{Limits: []limiter.Limit{plan}}, hello), request()), 200,
			"RateLimit-Policy", `"plan";q=9;w=`+strconv.Itoa(31*day))
	})
}
