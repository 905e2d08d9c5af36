package limiter_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/cellserver/cellserver/limiter"
)

func ExampleLimiter_Decide_policy() {
	// With a URL, the server's policy file would supply the limits, and Fallback only stand in for them.
	l, _ := limiter.New(limiter.Config{})
	defer l.Close()

	api := limiter.Policy{Name: "api", Fallback: []limiter.Limit{{Count: 2, Period: time.Hour}}}
	for range 3 {
		d := l.Decide(context.Background(), "acme", api)
		fmt.Println(d.Allowed, d.Blocked, d.Limits[0].Name, d.Limits[0].Remaining)
	}
	// Output:
	// true false api/fallback 1
	// true false api/fallback 0
	// false false api/fallback 0
}

// A webhook can deliver an event twice, and its cost still counts once.
func ExampleLimiter_ChargeOnce() {
	l, _ := limiter.New(limiter.Config{})
	defer l.Close()

	tokens := limiter.Limit{Name: "tokens", Count: 1000, Period: 1000 * time.Hour}
	for _, event := range []string{"event-81", "event-81", "event-82"} {
		d := l.ChargeOnce(context.Background(), "acme", tokens, 400, event)
		fmt.Println(d.Limits[0].Remaining)
	}
	// Output:
	// 600
	// 600
	// 200
}

// Each request counts as one call of its user, and draws on the organisation's budget.
func ExampleLimiter_Reserve() {
	l, _ := limiter.New(limiter.Config{})
	defer l.Close()

	calls := limiter.Limit{Name: "calls", Count: 60, Period: 1000 * time.Hour}
	tokens := limiter.Policy{
		Name: "tokens", Key: "acme", Cost: 2000, Fallback: []limiter.Limit{{Count: 3000, Period: 100_000 * time.Hour}},
	}
	request := func() {
		r := l.Reserve(context.Background(), "{acme}alice", calls, tokens)
		defer r.Settle()
		if fmt.Println(r.Allowed, r.Limits[0].Remaining, r.Limits[1].Remaining); r.Allowed {
			r.Add(750, "tokens")
		}
	}
	for range 3 {
		request()
	}
	// Output:
	// true 59 1000
	// true 58 250
	// false 58 1500
}

func ExampleParseRule() {
	quota, err := limiter.ParseRule("10000/month:15@Europe/Berlin")
	if err != nil {
		log.Fatal(err)
	}
	quota.Name, quota.Key = "quota", "acme"
	fmt.Println(quota.Count, quota.Algorithm, quota.Calendar, quota.FirstDay, quota.Zone)
	// Output: 10000 window month 15 Europe/Berlin
}
