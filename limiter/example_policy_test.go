package limiter_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/cellserver/cellserver/limiter"
)

func ExampleLimiter_Check() {
	// With a URL, the server's policy file would supply the limits, and Fallback only stand in for them.
	l, _ := limiter.New(limiter.Config{})
	defer l.Close()

	api := limiter.Policy{Name: "api", Fallback: []limiter.Limit{{Count: 2, Period: time.Hour}}}
	for range 3 {
		d := l.Check(context.Background(), "acme", api)
		fmt.Println(d.Allowed, d.Blocked, d.Limits[0].Name, d.Limits[0].Remaining)
	}
	// Output:
	// true false api/fallback 1
	// true false api/fallback 0
	// false false api/fallback 0
}

// Calls pass while the budget has tokens left, and each is charged what it turns out to cost.
func ExampleLimiter_Charge() {
	l, _ := limiter.New(limiter.Config{})
	defer l.Close()

	ctx := context.Background()
	tokens := limiter.Policy{Name: "tokens", Free: true, Fallback: []limiter.Limit{{Count: 1000, Period: 1000 * time.Hour}}}
	for l.Check(ctx, "acme", tokens).Allowed {
		d := l.Charge(ctx, "acme", tokens, 400)
		fmt.Println(d.Limits[0].Remaining)
	}
	// Output:
	// 600
	// 200
	// 0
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
			r.Add(750)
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
