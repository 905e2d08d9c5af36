package limiter_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/cellserver/cellserver/limiter"
)

func Example() {
	// With URL: "redis://127.0.0.1:6379", all instances would share the limit.
	l, err := limiter.New(limiter.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer l.Close()

	login := limiter.Limit{Name: "login", Count: 2, Period: time.Hour, OnFailure: limiter.FailClosed}
	for range 3 {
		d := l.Decide(context.Background(), "alice", login)
		fmt.Println(d.Allowed, d.Limits[0].Remaining, d.RetryAfter.Round(10*time.Minute))
	}
	// Output:
	// true 1 0s
	// true 0 0s
	// false 0 30m0s
}

// A call that one limit refuses takes nothing from the others.
func ExampleLimiter_Decide() {
	l, _ := limiter.New(limiter.Config{})
	defer l.Close()

	user := limiter.Limit{Name: "user", Count: 2, Period: time.Hour}
	team := limiter.Limit{Name: "team", Key: "acme", Count: 10, Period: 24 * time.Hour}
	for range 3 {
		d := l.Decide(context.Background(), "alice", user, team)
		fmt.Println(d.Allowed, d.Limits[d.Decisive].Name, d.Limits[1].Remaining)
	}
	// Output:
	// true user 9
	// true user 8
	// false user 8
}

// Batch jobs leave a fifth of the bucket to interactive calls.
func ExampleLimit_headroom() {
	l, _ := limiter.New(limiter.Config{})
	defer l.Close()

	interactive := limiter.Limit{Name: "search", Count: 10, Period: 24 * time.Hour}
	batch := interactive
	batch.Headroom = 0.2

	jobs := 0
	for l.Allow(context.Background(), batch).Allowed {
		jobs++
	}
	fmt.Println(jobs, l.Allow(context.Background(), interactive).Allowed)
	// Output: 8 true
}

// Wait paces outbound calls, here to 200 a second.
func ExampleLimiter_Wait() {
	l, _ := limiter.New(limiter.Config{})
	defer l.Close()

	partner := limiter.Limit{Name: "partner", Burst: 1, Count: 200, Period: time.Second}
	for page := range 3 {
		if d := l.Wait(context.Background(), partner); !d.Allowed {
			log.Fatal(d.Err)
		}
		fmt.Println("fetching page", page)
	}
	// Output:
	// fetching page 0
	// fetching page 1
	// fetching page 2
}

// A successful login forgets the failed attempts before it.
func ExampleLimiter_Reset() {
	l, _ := limiter.New(limiter.Config{})
	defer l.Close()
	ctx := context.Background()

	login := limiter.Limit{Name: "login", Key: "alice", Count: 5, Period: time.Hour}
	l.Allow(ctx, login)
	l.Allow(ctx, login)
	if err := l.Reset(ctx, login); err != nil {
		log.Print(err)
	}
	fmt.Println(l.Allow(ctx, login).Limits[0].Remaining)
	// Output: 4
}

// Algorithms mix in one call: an exact limit on attempts, and a budget for each month in Berlin.
func ExampleLimit_calendar() {
	l, _ := limiter.New(limiter.Config{})
	defer l.Close()

	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		log.Fatal(err)
	}
	attempts := limiter.Limit{Name: "attempts", Key: "alice", Algorithm: limiter.Log, Count: 2, Period: time.Hour}
	budget := limiter.Limit{Name: "sms", Key: "acme", Algorithm: limiter.Window, Count: 500, Calendar: limiter.Month, Zone: berlin}
	for range 3 {
		d := l.Allow(context.Background(), attempts, budget)
		fmt.Println(d.Allowed, d.Limits[d.Decisive].Name)
	}
	// Output:
	// true attempts
	// true attempts
	// false attempts
}

// One export at a time, and 100 an hour.
func ExampleLimiter_Acquire() {
	l, _ := limiter.New(limiter.Config{})
	defer l.Close()
	ctx := context.Background()

	limits := []limiter.Limit{
		{Name: "running", Key: "alice", Algorithm: limiter.Concurrency, Count: 1},
		{Name: "exports", Key: "alice", Count: 100, Period: time.Hour},
	}
	permit, first := l.Acquire(ctx, limits...)
	_, during := l.Acquire(ctx, limits...)
	permit.Release()
	permit, after := l.Acquire(ctx, limits...)
	defer permit.Release()
	fmt.Println(first.Allowed, during.Allowed, after.Allowed, after.Limits[1].Remaining)
	// Output: true false true 98
}
