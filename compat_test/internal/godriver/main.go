// Godriver runs the Go library in a process of its own, with default settings, for the ledger test in
// compat_test/library. It takes a URL, and knows those steps of clients/node/test/driver.mjs that the
// test uses.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/limiter"
)

type step struct {
	Together      []step
	Key           string
	Check, Charge []limit
	Tokens        int64
}

type limit struct{ Policy, Name, Rule string }

type answer struct {
	Status   int              `json:"status"`
	Failed   bool             `json:"failed"`
	Together []answer         `json:"together"`
	Dropped  map[string]int64 `json:"dropped"`
}

// An observer adds up the dropped costs.
type observer struct{ dropped atomic.Int64 }

func (*observer) ObserveDecision(context.Context, limiter.Decision, time.Duration) {}
func (*observer) ObserveHealth(string, error)                                      {}
func (o *observer) ObserveChargeDropped(_ string, tokens int64)                    { o.dropped.Add(tokens) }

func main() {
	var o observer
	l, err := limiter.New(limiter.Config{URL: os.Args[1], Observer: &o})
	if err != nil {
		log.Fatal(err)
	}
	defer l.Close()
	steps, answers := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var s step
		if steps.Decode(&s) != nil {
			return // the test has ended
		}
		a := answer{Together: make([]answer, len(s.Together)), Dropped: map[string]int64{"all": o.dropped.Load()}}
		var calling sync.WaitGroup
		for i, each := range s.Together {
			calling.Go(func() { a.Together[i] = answerOf(decide(l, each)) })
		}
		calling.Wait()
		if err := answers.Encode(a); err != nil {
			log.Fatal(err)
		}
	}
}

func decide(l *limiter.Limiter, s step) limiter.Decision {
	ctx, named, isCharge := context.Background(), append(s.Check, s.Charge...)[0], s.Charge != nil
	if policy := (limiter.Policy{Name: named.Policy}); policy.Name != "" {
		if isCharge {
			return l.Charge(ctx, s.Key, policy, s.Tokens)
		}
		return l.Check(ctx, s.Key, policy)
	}
	rule, err := limiter.ParseRule(named.Rule)
	if err != nil {
		log.Fatal(err)
	}
	if rule.Name, rule.Key = named.Name, s.Key; isCharge {
		rule.Cost = s.Tokens
		return l.Debit(ctx, rule)
	}
	return l.Allow(ctx, rule)
}

func answerOf(d limiter.Decision) answer {
	a := answer{Status: 503, Failed: d.Err != nil}
	if d.Allowed {
		a.Status = 200
	} else if d.OverLimit() {
		a.Status = 429
	}
	return a
}
