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

// since050 has the methods that 0.4.0 lacks, with which this file must compile too.
type since050 interface {
	ChargeAgo(context.Context, string, limiter.Policy, int64, time.Duration) limiter.Decision
	ResetPolicies(context.Context, string, ...limiter.Policy) error
}

// reserved is the last decision, which settle corrects.
var reserved limiter.Decision

// laterVerbs is filled by files that only later releases can compile.
var laterVerbs = map[string]func(l *limiter.Limiter, id string, cost int64, name string) string{}

func answer(l *limiter.Limiter, verb, id string, cost int64, name string) string {
	if later := laterVerbs[verb]; later != nil {
		return later(l, id, cost, name)
	}
	switch verb {
	case "settle":
		return outcome("settled", l.Settle(context.Background(), reserved, name, cost))
	case "reset":
		return outcome("reset", any(l).(since050).ResetPolicies(context.Background(), id, limiter.Policy{Name: name}))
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
		return any(l).(since050).ChargeAgo(ctx, id, limiter.Policy{Name: name}, cost, 48*time.Hour)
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
