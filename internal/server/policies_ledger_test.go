package server

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A ledgerRun is a server, and the ledger that it must agree with.
type ledgerRun struct {
	*timedServer
	random    *rand.Rand
	shorter   string // the one period that is not a month
	prices    priceList
	customers []*ledgerCustomer
	history   []string
	seen      map[string]int // how often each kind of event has occurred
}

func pickOf[T any](random *rand.Rand, of ...T) T { return of[random.IntN(len(of))] }

// want sends a command, and returns its reply, which must fit the pattern.
func (r *ledgerRun) want(pattern string, words ...any) respclient.Reply {
	r.t.Helper()
	var texts []string
	for _, word := range words {
		texts = append(texts, fmt.Sprint(word))
	}
	if texts[0] != "CL.USAGE" {
		r.history = append(r.history, r.now.UTC().Format(time.RFC3339)+" "+strings.Join(texts, " "))
	}
	r.client.send(encode(texts...))
	reply := r.client.read()
	if !fits(pattern, reply.String()) {
		r.fail(texts[1], " got %s\nwant %s", reply, pattern)
	}
	return reply
}

// fail ends the test, and shows a customer's last commands.
func (r *ledgerRun) fail(id, format string, args ...any) {
	r.t.Helper()
	own := slices.DeleteFunc(r.history, func(line string) bool { return !strings.Contains(line, id) && !strings.Contains(line, "LOAD") })
	r.t.Fatalf("%s\nat %v:\n%s\nthe keys: %s", strings.Join(own[max(0, len(own)-40):], "\n"), r.now.UTC(), fmt.Sprintf(format, args...),
		r.client.run("KEYS cl:{"+id+"}*"))
}

// webhook sends a change, and often repeats it, as a billing system does.
func (r *ledgerRun) webhook(kind string, words ...any) {
	r.seen[kind]++
	for range 1 + r.random.IntN(2) {
		r.want("OK", append([]any{"CL.ASSIGN"}, words...)...)
	}
}

// passTime goes on by some hours, or to a second on either side of the end of a customer's period. It stops at the end of a trial,
// and where a customer is due to call.
func (r *ledgerRun) passTime(c *ledgerCustomer) {
	next := r.now.Add(time.Duration(r.random.IntN(pickOf(r.random, 2, 600, 9*3600))) * time.Second)
	switch left := c.end.Sub(r.now); {
	case left <= time.Second && r.random.IntN(2) == 0:
		next = c.end
		r.seen["the first second of a period"]++
	case left < 8*time.Hour && r.random.IntN(2) == 0, left < 40*24*time.Hour && r.random.IntN(100) == 0:
		next = c.end.Add(-time.Second)
	}
	for _, c := range r.customers {
		for _, stop := range []time.Time{c.trialEnd, c.callsAt} {
			if r.now.Before(stop) && next.After(stop) {
				next = stop
			}
		}
	}
	ended := slices.DeleteFunc(slices.Clone(r.customers), func(c *ledgerCustomer) bool { return !c.trialEnd.Equal(next) || r.now.Equal(next) })
	r.call(ended...)
	r.setTime(next)
	for _, c := range r.customers {
		if c.advance(r.now); c.callsAt.Equal(next) {
			r.call(c)
		}
	}
	if len(ended) > 0 {
		r.seen["end of a trial"]++
		r.followLater(false, ended...)
	}
}

// follow tells the ledger that a customer's terms may have changed.
func (r *ledgerRun) follow(c *ledgerCustomer, isEdit bool) {
	quota, rate := c.terms(&r.prices, r.now)
	if isEdit {
		c.quota.count = quota.count // the server knows the old count no more, and measures a top-up's use by the new one
	}
	if c.changeRate(rate, r.now, isEdit); c.changeQuota(quota, r.now, isEdit) {
		r.seen["fresh month"]++
	}
	if _, end := c.quota.bounds(r.now); !end.Equal(c.end) {
		r.seen["kept month"]++
	}
}

// followLater is follow for a change that the server applies at a customer's next command. CL.USAGE must show it until then.
// That command comes before anything that is to move has expired.
func (r *ledgerRun) followLater(isEdit bool, customers ...*ledgerCustomer) {
	for _, c := range customers {
		ends := []time.Time{r.now.Add(time.Duration(r.random.IntN(48*3600)) * time.Second), c.end, c.waiting.end, c.topUp.end, c.bucket.fullAt}
		if c.hasParked(r.now) || c.bucket.used(r.now) > c.rate.burst { // an edit moves those as of the call
			ends = append(ends, r.now.Add(time.Second))
		}
		r.follow(c, isEdit)
		ends = slices.DeleteFunc(append(ends, c.end, r.now.AddDate(0, 0, 2)), func(end time.Time) bool { return !end.After(r.now) })
		c.callsAt = slices.MinFunc(ends, time.Time.Compare).Add(-time.Second)
	}
	r.auditLists()
	for _, c := range customers {
		if !c.callsAt.After(r.now) {
			r.call(c)
		}
	}
}

// call has the server move the usage of the customers that are behind.
func (r *ledgerRun) call(customers ...*ledgerCustomer) {
	for _, c := range customers {
		if !c.callsAt.IsZero() {
			r.want("[*", "CL.CHECK", c.id, "tokens", 0, "calls", 0)
			c.callsAt = time.Time{}
		}
	}
}

// anyQuota returns a rule of at most a month. A top-up that follows to a longer period is left to the scenarios of package policycmd.
func (r *ledgerRun) anyQuota() ledgerQuota {
	q := ledgerQuota{count: 50 + r.random.Int64N(1000), period: pickOf(r.random, r.shorter, "month", "month")}
	if q.period != shortPeriod {
		q.zone = pickOf(r.random, ledgerZones...)
	}
	return q
}

func (r *ledgerRun) anyRate() ledgerRate {
	return ledgerRate{pickOf(r.random, time.Minute, time.Hour, 5*time.Hour), pickOf[int64](r.random, 5, 20, 100)}
}

// editFile changes a line. What an edit does to a count that waits is left to the scenarios of package policycmd.
func (r *ledgerRun) editFile() {
	r.call(r.customers...)
	plan, quota := pickOf(r.random, "", "pro"), r.anyQuota()
	hasWaiting := slices.ContainsFunc(r.customers, func(c *ledgerCustomer) bool { return c.waiting.used > 0 })
	if r.random.IntN(2) == 0 && (!hasWaiting || quota.length() == r.prices.quotas[plan].length()) {
		r.prices.quotas[plan] = quota
	}
	r.prices.rates[plan] = r.anyRate()
	r.seen["edit"]++
	r.history = append(r.history, fmt.Sprintf("%s LOAD plan %q: %v, %v", r.now.UTC().Format(time.RFC3339), plan, r.prices.quotas[plan], r.prices.rates[plan]))
	r.load(r.prices.file())
	r.followLater(true, r.customers...)
}

// moveZoneData stores a customer's count as a node would have whose time zone data ends the period an hour later.
func (r *ledgerRun) moveZoneData(c *ledgerCustomer) {
	_, end := c.quota.bounds(r.now)
	if c.used == 0 || !strings.Contains(c.quota.zone, "/") || c.quota.zone == "Etc/UTC" || !end.Equal(c.end) || c.waiting.used > 0 {
		return
	}
	r.call(c)
	key := r.want("[*]", "KEYS", "cl:{"+c.id+"}:tokens:quota:w/"+c.quota.period+"*").Elements[0].Text
	tat := c.end.Add(time.Hour).UnixNano() + c.used
	r.want("OK", "SET", key, tat, "PXAT", tat/1e6+1)
	r.seen["other zone data"]++
}

// changeTerms makes one thing happen to a customer's subscription.
func (r *ledgerRun) changeTerms(c *ledgerCustomer) {
	r.call(c)
	unassign := func(words ...any) { r.want("*", append([]any{"CL.UNASSIGN", c.id}, words...)...) }
	switch plan, roll := pickOf(r.random, "pro", "pro", "slow", "short"), r.random.IntN(100); {
	case roll < 20:
		c.plan = plan
		r.webhook("plan", c.id, "PLAN", c.plan)
	case roll < 32:
		c.trial, c.trialEnd = plan, r.now.Add(time.Duration(1+r.random.IntN(pickOf(r.random, 3600, 3*86400)))*time.Second)
		r.webhook("trial", c.id, "PLAN", c.trial, "EXAT", c.trialEnd.Unix())
	case roll < 40:
		c.plan, c.trialEnd = "", time.Time{}
		unassign("PLAN")
	case roll < 66:
		c.day, c.zone = pickOf(r.random, 1, 15, 29, 31, r.now.Day(), r.now.Day(), max(1, c.day)), pickOf(r.random, "", "", pickOf(r.random, ledgerZones...))
		c.second = pickOf(r.random, 0, 0, 4*3600+r.random.IntN(20*3600)) // no zone skips or repeats these hours
		cycle := fmt.Sprint(c.day, "T", time.Unix(int64(c.second), 0).UTC().Format(time.TimeOnly), "@", c.zone)
		r.webhook("billing day", c.id, "CYCLE", strings.TrimSuffix(cycle, "@"))
	case roll < 74:
		c.day, c.second, c.zone = 0, 0, ""
		unassign("CYCLE")
	case roll < 78:
		c.ownQuota = new(r.anyQuota())
		r.webhook("override", c.id, "LIMIT", "tokens", "quota", *c.ownQuota)
	case roll < 83:
		c.ownRate = new(r.anyRate())
		r.webhook("override", c.id, "LIMIT", "calls", "rate", *c.ownRate)
	case roll < 89:
		c.ownQuota = nil
		unassign("LIMIT", "tokens", "quota")
	case roll < 95:
		c.ownRate = nil
		unassign("LIMIT", "calls", "rate")
	default:
		c.restart(r.random.Int64N(c.quota.count + 50))
		c.waiting = ledgerCount{}
		for range 2 {
			r.want("OK", "CL.RESET", c.id, "tokens", "quota", c.used)
		}
		r.seen["usage set"]++
	}
	r.follow(c, false)
}

// sellTopUp sells one for the month, or else delivers the last one's webhook again, which grants nothing.
func (r *ledgerRun) sellTopUp(c *ledgerCustomer) {
	t, kind := &c.topUp, "top-up again"
	if c.quota.period != "month" {
		return
	}
	if !r.now.Before(t.told) {
		*t = ledgerTopUp{sum: 100 + r.random.Int64N(500), told: c.end.Add(pickOf(r.random, 0, 14*time.Hour)), end: c.end, length: c.quota.length()}
		kind = "top-up"
	}
	r.webhook(kind, c.id, "EXTRA", "tokens", "quota", t.sum, "EXAT", t.told.Unix())
}

// spend asks for tokens, often for exactly what is left or one more.
func (r *ledgerRun) spend(c *ledgerCustomer) {
	left, leftInBucket := max(0, c.quota.count+c.extra(r.now)-c.used), max(0, c.rate.burst-c.bucket.used(r.now))
	if r.random.IntN(2) == 0 {
		tokens := max(1, pickOf(r.random, r.random.Int64N(200), left-40, left, left+1))
		if r.want(fmt.Sprintf("[%d *", count(tokens > left)), "CL.CHECK", c.id, "tokens", tokens); tokens <= left {
			c.used += tokens
		}
		return
	}
	tokens := max(1, pickOf(r.random, 1, leftInBucket/2, leftInBucket, leftInBucket+1))
	isRefused, name := tokens > min(left, leftInBucket), fmt.Sprint("ticket", len(r.history))
	const ttl = 10 * 24 * time.Hour
	r.want(fmt.Sprintf("[%d *", count(isRefused)), "CL.RESERVE", name, ttl.Milliseconds(), c.id, "tokens", tokens, c.id, "calls", tokens)
	if !isRefused {
		c.used += tokens
		c.bucket.take(r.now, tokens)
		t := &ledgerTicket{name, tokens, r.now.Add(ttl)}
		c.tickets, c.holds, c.bucket.holds[t] = append(c.tickets, t), append(c.holds, t), ledgerHold{tokens, c.bucket.fullAt}
	}
}

// settle settles the customer's oldest ticket for no more than its estimate.
func (r *ledgerRun) settle(c *ledgerCustomer) {
	c.tickets = slices.DeleteFunc(c.tickets, func(t *ledgerTicket) bool { return !r.now.Before(t.closes) })
	if len(c.tickets) == 0 {
		return
	}
	t := c.tickets[0]
	cost := pickOf(r.random, 0, t.estimate/2, t.estimate)
	if c.tickets = c.tickets[1:]; c.settle(t, cost, r.now) {
		r.seen["refund"]++
	}
	r.want("[*", "CL.SETTLE", t.name, 1000, 0, c.id, "tokens", cost, c.id, "calls", cost)
}

// audit compares a customer's account.
func (r *ledgerRun) audit(c *ledgerCustomer) {
	r.t.Helper()
	reset := c.end.Sub(r.now).Milliseconds() * min(1, c.used)
	r.want(fmt.Sprintf(`* "limit" %d "used" %d "remaining" * "reset_after_ms" %d "extra" %d *"limit" %d "used" %d *`,
		c.quota.count+c.extra(r.now), c.used, reset, c.extra(r.now), c.rate.burst, c.bucket.used(r.now)), "CL.USAGE", c.id)
}

// auditLists compares all accounts, and the list that support sees.
func (r *ledgerRun) auditLists() {
	r.t.Helper()
	var nearQuota []string
	for _, c := range r.customers {
		if r.audit(c); c.used*100 >= (c.quota.count+c.extra(r.now))*80 {
			nearQuota = append(nearQuota, c.id)
		}
	}
	if got := scanAllIdentities(r.client, "USED 80"); !slices.Equal(got, nearQuota) {
		r.fail("customer", "CL.SCAN gives %v, want %v", got, nearQuota)
	}
}

// step lets some time pass, and one thing happen.
func (r *ledgerRun) step() {
	c := pickOf(r.random, r.customers...)
	r.passTime(c)
	switch roll := r.random.IntN(100); {
	case roll < 3:
		r.editFile()
	case roll < 4:
		r.seen["restart"]++
		r.restart()
	case roll < 5:
		r.seen["failover"]++
		r.failOver()
	case roll < 30:
		r.changeTerms(c)
	case roll < 35:
		r.sellTopUp(c)
	case roll < 38:
		r.moveZoneData(c)
	case roll < 50:
		r.settle(c)
	default:
		r.spend(c)
	}
	if r.audit(c); r.random.IntN(20) == 0 {
		r.auditLists()
	}
}

// TestPoliciesAgainstLedger follows customers through a year of changes. Each gets what was sold, and no more.
func TestPoliciesAgainstLedger(t *testing.T) {
	parallel(t)
	seen := map[string]int{}
	for seed := range uint64(testenv.Sizes(3, 6, 40)) {
		t.Run("seed "+strconv.FormatUint(seed, 10), func(t *testing.T) {
			r := ledgerRun{random: rand.New(rand.NewPCG(50, seed)), shorter: ledgerPeriods[seed%3], seen: seen}
			r.prices.quotas = map[string]ledgerQuota{
				"": {count: 100, period: "month", zone: "UTC"}, "pro": {count: 1000, period: "month", zone: "UTC"},
				"slow": {count: 100, period: "month", zone: "Pacific/Kiritimati"}, "short": {count: 50, period: r.shorter, zone: "UTC"},
			}
			if r.shorter == shortPeriod {
				r.prices.quotas["short"] = ledgerQuota{count: 50, period: shortPeriod}
			}
			r.prices.rates = map[string]ledgerRate{"": {time.Hour, 5}, "pro": {time.Minute, 100}, "slow": {time.Hour, 20}, "short": {time.Hour, 5}}
			r.timedServer = startTimedServer(t, r.random, manualTime.AddDate(1, 9, int(seed%365)), r.prices.file()) // 2028 is a leap year
			for i := range 4 {
				c := &ledgerCustomer{id: fmt.Sprint("customer", i), parked: map[time.Duration]*ledgerBucket{}, uncut: map[time.Duration]*ledgerBucket{}}
				c.quota, c.rate = c.terms(&r.prices, r.now)
				c.bucket = newLedgerBucket(c.rate.every)
				c.advance(r.now)
				r.customers = append(r.customers, c)
			}
			for range testenv.Sizes(700, 1000, 2000) {
				r.step()
			}
		})
	}
	if len(seen) < 15 {
		t.Errorf("some events never occur: %v", seen)
	}
}
