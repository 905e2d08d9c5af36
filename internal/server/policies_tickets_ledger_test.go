package server

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// The books are what TestTicketsAgainstLedger holds the server to. They have no counters and no
// tickets' records: only what each request has cost, and when.

// A bookLimit is a line of the policy file, or a rule.
type bookLimit struct {
	name, kind string // kind is bucket, window, month, sliding, log or concurrent
	count      int64
	period     time.Duration // or the lease
	shadow     bool
}

func (l bookLimit) rule() string {
	switch l.kind {
	case "month":
		return fmt.Sprint(l.count, "/month")
	case "concurrent":
		return fmt.Sprint(l.count, " concurrent lease ", l.period)
	case "bucket":
		return fmt.Sprint(l.count, "/", l.period.Seconds(), "s")
	}
	return fmt.Sprint(l.count, "/", l.period.Seconds(), "s ", l.kind)
}

// bookPolicies has the limits by policy and plan. TestPoliciesAgainstLedger has plans that change a rate or a period.
var bookPolicies = map[string]map[string][]bookLimit{
	"calls": {
		"":    {{"rate", "bucket", 12, time.Minute, false}, {"last", "log", 10, 40 * time.Second, false}},
		"pro": {{"rate", "bucket", 12, time.Minute, false}, {"last", "log", 25, 40 * time.Second, false}},
	},
	"tokens": {
		"": {{"month", "month", 9000, 0, false}, {"recent", "sliding", 1500, time.Minute, false}, {"soft", "window", 700, time.Minute, true}},
		"pro": {
			{"month", "month", 20_000, 0, false}, {"recent", "sliding", 2000, time.Minute, false}, {"soft", "window", 900, time.Minute, true},
		},
	},
	"streams": {
		"":    {{"open", "concurrent", 3, 20 * time.Second, false}, {"soft", "concurrent", 1, 20 * time.Second, true}},
		"pro": {{"open", "concurrent", 5, 20 * time.Second, false}, {"soft", "concurrent", 2, 20 * time.Second, true}},
	},
}

var bookRule = bookLimit{"", "window", 2500, time.Minute, false}

func bookFile() (file string) {
	for name, plans := range bookPolicies {
		for plan, limits := range plans {
			owner := name
			if plan != "" {
				owner += ":" + plan
			}
			for _, l := range limits {
				file += fmt.Sprintln(owner, l.name, l.rule(), map[bool]string{true: "shadow"}[l.shadow])
			}
		}
	}
	return file
}

// A bookTriple is a caller, a policy or "" for bookRule, and what a request expects and comes to there.
type bookTriple struct {
	caller, policy string
	estimate, cost int64
}

// An account is one caller's use of one limit.
type account struct {
	caller, policy string
	bookLimit
}

func (t bookTriple) account(l bookLimit) account {
	if l.shadow = false; l.kind != "bucket" {
		l.count = 0
	}
	return account{t.caller, t.policy, l}
}

type bookEntry struct {
	account
	request string
	at      time.Time
	tokens  int64
	backAt  time.Time // when a bucket has regained them, or a lease ends
}

type books struct {
	now     time.Time
	plans   map[string]string
	entries []bookEntry
	fullAt  map[account]time.Time // of buckets
	state   map[string]string     // of requests: "", "reserved" or "settled"
}

func (b *books) clone() *books {
	return &books{b.now, maps.Clone(b.plans), slices.Clone(b.entries), maps.Clone(b.fullAt), maps.Clone(b.state)}
}

func (b *books) limitsOf(t bookTriple) []bookLimit {
	if t.policy == "" {
		return []bookLimit{bookRule}
	}
	return bookPolicies[t.policy][b.plans[t.caller]]
}

func (a account) interval() time.Duration { return a.period / time.Duration(a.count) }

func divideUp(a, b int64) int64 { return (max(0, a) + b - 1) / b }

// counts reports whether an entry still counts, in full or in part.
func (b *books) counts(e bookEntry) bool {
	switch start := b.now.Truncate(e.period); e.kind {
	case "month":
		return e.at.Month() == b.now.Month()
	case "window":
		return !e.at.Before(start)
	case "sliding":
		return !e.at.Before(start.Add(-e.period))
	case "log":
		return b.now.Sub(e.at) < e.period
	}
	return e.backAt.After(b.now)
}

// usage returns what is used in an account, and how much of that is only reserved.
func (b *books) usage(a account) (used, reserved int64) {
	var previous int64
	start := b.now.Truncate(a.period)
	for _, e := range b.entries {
		if e.account != a || !b.counts(e) {
			continue
		}
		if a.kind == "sliding" && e.at.Before(start) {
			previous += e.tokens
		} else {
			used += e.tokens
		}
		if b.state[e.request] == "reserved" {
			reserved += b.refundable(e)
		}
	}
	if a.kind == "sliding" {
		used += divideUp(previous*int64(start.Add(a.period).Sub(b.now)), int64(a.period))
	} else if a.kind == "bucket" {
		used = divideUp(int64(b.fullAt[a].Sub(b.now)), int64(a.interval()))
	}
	return used, min(used, reserved)
}

func (b *books) refundable(e bookEntry) int64 {
	if e.kind == "bucket" {
		return min(e.tokens, divideUp(int64(e.backAt.Sub(b.now)), int64(e.interval())))
	}
	return e.tokens
}

func (b *books) enter(a account, request string, at time.Time, tokens int64) {
	e := bookEntry{a, request, at, tokens, at.Add(a.period)}
	if a.kind == "bucket" {
		e.backAt = slices.MaxFunc([]time.Time{b.now, b.fullAt[a]}, time.Time.Compare).Add(time.Duration(tokens) * a.interval())
		b.fullAt[a] = e.backAt
	}
	b.entries = append(b.entries, e)
}

// place returns a request's entry in an account of places, or nil if it has none whose lease goes on.
func (b *books) place(a account, request string) *bookEntry {
	for i, e := range b.entries {
		if e.account == a && e.request == request && e.tokens > 0 && b.counts(e) {
			return &b.entries[i]
		}
	}
	return nil
}

// reserve reports whether a reservation passes, be it the first or a repetition.
func (b *books) reserve(request string, triples []bookTriple) (passes bool) {
	if b.state[request] == "settled" {
		return true
	}
	var takes []bookEntry
	passes = true
	for _, t := range triples {
		for _, l := range b.limitsOf(t) {
			a := t.account(l)
			if l.kind != "concurrent" && b.state[request] == "reserved" {
				continue
			}
			if place := b.place(a, request); l.kind == "concurrent" && place != nil {
				place.backAt = b.now.Add(l.period)
			} else if used, _ := b.usage(a); used+t.estimate <= l.count {
				takes = append(takes, bookEntry{account: a, tokens: t.estimate})
			} else if passes = passes && l.shadow; l.kind != "concurrent" { // the other shadow limits are windows
				takes = append(takes, bookEntry{account: a, tokens: t.estimate})
			}
		}
	}
	for i := 0; passes && i < len(takes); i++ {
		b.enter(takes[i].account, request, b.now, takes[i].tokens)
		b.state[request] = "reserved"
	}
	return passes
}

// settle makes a request's entries come to its costs. A triple with a negative cost is left out.
func (b *books) settle(request string, triples []bookTriple, age time.Duration) {
	if b.state[request] == "settled" {
		return
	}
	for _, t := range triples {
		for i := range b.entries {
			switch e := &b.entries[i]; {
			case e.request != request || e.caller != t.caller || e.policy != t.policy:
			case e.kind == "concurrent":
				e.tokens = 0
			case t.cost < 0:
			case e.kind == "bucket":
				refund := min(max(0, e.tokens-t.cost), b.refundable(*e))
				b.fullAt[e.account] = b.fullAt[e.account].Add(-time.Duration(refund) * e.interval())
			default:
				e.tokens = min(t.cost, t.estimate)
			}
		}
		further := t.cost
		if b.state[request] == "reserved" {
			further -= t.estimate
		}
		for _, l := range b.limitsOf(t) {
			if further > 0 && l.kind != "concurrent" {
				b.enter(t.account(l), request, b.now.Add(-age), further)
			}
		}
	}
	b.state[request] = "settled"
}
