// Command main lets clients_test.go make calls with a release's Go library.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/limiter"
)

func main() {
	l, err := limiter.New(limiter.Config{URL: os.Args[1], Timeout: time.Minute, ConnectTimeout: time.Minute, DisableDenyCache: true})
	if err != nil {
		log.Fatal(err)
	}
	defer l.Close()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.SplitN(lines.Text(), " ", 4)
		cost, _ := strconv.ParseInt(words[2], 10, 64)
		fmt.Println(answer(l, words[0], words[1], cost, words[3]))
	}
}

// reserved is the last decision, which settle corrects.
var reserved limiter.Decision

// held is the last hold that has passed, which release settles.
var held *limiter.Reservation

func answer(l *limiter.Limiter, verb, id string, cost int64, name string) string {
	switch verb {
	case "hold":
		r := l.Reserve(context.Background(), id, limiter.Policy{Name: "streams"}, limiter.Policy{Name: name, Key: "org", Cost: cost})
		if r.Decision.Allowed {
			held = r
		}
		return describe(r.Decision)
	case "release":
		if err := held.Set(cost); err != nil {
			return err.Error()
		}
		return outcome("settled", held.Settle())
	case "charge-once":
		return describe(l.ChargeOnce(context.Background(), id, limiter.Policy{Name: name}, cost, "invoice"))
	case "settle":
		return outcome("settled", l.Settle(context.Background(), reserved, name, cost))
	case "reset":
		return outcome("reset", l.ResetPolicies(context.Background(), id, limiter.Policy{Name: name}))
	}
	reserved = call(l, verb, id, cost, name)
	return describe(reserved)
}

func outcome(success string, err error) string {
	if err != nil {
		return err.Error()
	}
	return success
}

func call(l *limiter.Limiter, verb, id string, cost int64, name string) limiter.Decision {
	ctx := context.Background()
	switch verb {
	case "check", "reserve":
		return l.Check(ctx, id, limiter.Policy{Name: name, Cost: cost})
	case "charge":
		return l.Charge(ctx, id, limiter.Policy{Name: name}, cost)
	case "charge-late":
		return l.ChargeAgo(ctx, id, limiter.Policy{Name: name}, cost, 48*time.Hour)
	}
	limit, err := limiter.ParseRule(name)
	if err != nil {
		log.Fatal(err)
	}
	limit.Name, limit.Key, limit.Cost = "own", id, cost
	return l.Allow(ctx, limit)
}

func describe(d limiter.Decision) string {
	text := "failed"
	switch {
	case d.Allowed:
		text = "allowed"
	case d.Blocked:
		text = "blocked"
	case d.OverLimit():
		text = "over"
	}
	if d.RetryAfter > 0 {
		text += " for a while"
	}
	if d.Err != nil {
		return text + " without the server"
	}
	for _, status := range d.Limits {
		if !d.Blocked {
			text += fmt.Sprintf(", %s has %d", status.Name, status.Remaining)
		}
	}
	return text
}
