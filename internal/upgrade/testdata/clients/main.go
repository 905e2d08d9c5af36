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
		fmt.Println(describe(call(l, words[0], words[1], cost, words[3])))
	}
}

func call(l *limiter.Limiter, verb, id string, cost int64, name string) limiter.Decision {
	ctx := context.Background()
	switch verb {
	case "check":
		return l.Check(ctx, id, limiter.Policy{Name: name, Cost: cost})
	case "charge":
		return l.Charge(ctx, id, limiter.Policy{Name: name}, cost)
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
