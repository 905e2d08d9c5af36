package promlimit_test

import (
	"context"
	"fmt"
	"log"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/promlimit"
)

func Example() {
	observer := promlimit.New(promlimit.Config{})
	registry := prometheus.NewRegistry()
	registry.MustRegister(observer)
	l, err := limiter.New(limiter.Config{Observer: observer})
	if err != nil {
		log.Fatal(err)
	}
	defer l.Close()

	for range 3 {
		l.Allow(context.Background(), limiter.Limit{Name: "login", Key: "alice", Count: 2, Period: time.Hour})
	}

	w := httptest.NewRecorder()
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	for line := range strings.Lines(w.Body.String()) {
		if strings.HasPrefix(line, "cellserver_limiter_decisions_total") {
			fmt.Print(line)
		}
	}
	// Output:
	// cellserver_limiter_decisions_total{limit="login",result="allowed",source="local"} 2
	// cellserver_limiter_decisions_total{limit="login",result="limited",source="local"} 1
}
