package server

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A ledgerRun is a server, and the ledger that it must agree with.
type ledgerRun struct {
	nowNanos atomic.Int64 // now, for the goroutines of the server

	t         *testing.T
	server    *Server
	client    *client
	random    *rand.Rand
	now       time.Time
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
	r.t.Fatalf("%s\nat %v:\n%s\nthe file:\n%s", strings.Join(own[max(0, len(own)-20):], "\n"), r.now.UTC(), fmt.Sprintf(format, args...), r.prices.file())
}

// webhook sends a change, and often repeats it, as a billing system does.
func (r *ledgerRun) webhook(kind string, words ...any) {
	r.seen[kind]++
	for range 1 + r.random.IntN(2) {
		r.want("OK", append([]any{"CL.ASSIGN"}, words...)...)
	}
}

// start starts a server on the time of the ledger.
func (r *ledgerRun) start(configure func(*Config)) *Server {
	s := startFrozenServer(r.t, r.now, func(c *Config) {
		configure(c)
		c.Shards, c.LogLevel = 1+r.random.IntN(3), "nothing"
	})
	r.nowNanos.Store(r.now.UnixNano())
	s.policies.Now = r.nowNanos.Load
	for _, file := range []string{"other limit 1/1s\n", r.prices.file()} { // as if it had first read the file at that time
		replaceFile(r.t, s.config().PolicyFile, file)
		if err := s.policies.Reload(); err != nil {
			r.t.Fatal(err)
		}
	}
	return s
}

func (r *ledgerRun) use(s *Server) { r.server, r.client = s, dial(r.t, s) }

// passTime goes on by some hours, or to a second on either side of the end of a customer's period. It stops at the end of a trial.
func (r *ledgerRun) passTime(c *ledgerCustomer) {
	next := r.now.Add(time.Duration(r.random.IntN(pickOf(r.random, 2, 600, 9*3600))) * time.Second)
	switch left := c.end.Sub(r.now); {
	case left <= time.Second && r.random.IntN(2) == 0:
		next = c.end
		r.seen["the first second of a period"]++
	case left < 8*time.Hour && r.random.IntN(2) == 0, left < 40*24*time.Hour && r.random.IntN(100) == 0:
		next = c.end.Add(-time.Second)
	}
	var ended []*ledgerCustomer
	for _, c := range r.customers {
		if r.now.Before(c.trialEnd) && !next.Before(c.trialEnd) {
			next, ended = c.trialEnd, append(ended, c)
			r.seen["end of a trial"]++
		}
	}
	r.now = next
	r.nowNanos.Store(next.UnixNano())
	setTime(r.server, r.now)
	for _, c := range r.customers {
		c.advance(r.now)
	}
	r.catchUp(ended...)
}

// follow tells the ledger that a customer's terms may have changed.
func (r *ledgerRun) follow(c *ledgerCustomer) {
	quota, rate := c.terms(&r.prices, r.now)
	if c.changeRate(rate, r.now); c.changeQuota(quota, r.now) {
		r.seen["fresh month"]++
	}
}

// catchUp is follow for a change that the server applies at a customer's next call. CL.USAGE must show it before that.
func (r *ledgerRun) catchUp(customers ...*ledgerCustomer) {
	for _, c := range customers {
		quota, _ := c.terms(&r.prices, r.now)
		c.quota.count = quota.count // the server knows the old count no more, and measures a top-up's use by the new one
		r.follow(c)
	}
	if len(customers) > 0 {
		r.auditLists()
	}
	for _, c := range customers {
		r.want("[*", "CL.CHECK", c.id, "tokens", 0, "calls", 0)
	}
}

// anyQuota returns a rule of at most a month. A top-up that follows to a longer period is left to the scenarios of package policycmd.
func (r *ledgerRun) anyQuota() ledgerQuota {
	q := ledgerQuota{count: 50 + r.random.Int64N(1000), period: pickOf(r.random, shortPeriod, "day", "week", "month", "month", "month", "month")}
	if q.period != shortPeriod {
		q.zone = pickOf(r.random, ledgerZones...)
	}
	return q
}

func (r *ledgerRun) anyRate() ledgerRate {
	return ledgerRate{pickOf(r.random, time.Minute, time.Hour, 5*time.Hour), pickOf[int64](r.random, 5, 20, 100)}
}

// editFile changes a line, which a reload, a restart or a failover brings into force.
func (r *ledgerRun) editFile() {
	plan := pickOf(r.random, "", "pro")
	if r.random.IntN(2) == 0 {
		r.prices.quotas[plan] = r.anyQuota()
	}
	old, rate := r.prices.rates[plan], r.anyRate()
	how := pickOf(r.random, "reload", "reload", "reload", "restart", "failover")
	if isCut := old.every == rate.every && rate.burst < old.burst; how == "reload" || !isCut { // only a reload knows the old burst
		r.prices.rates[plan] = rate
	}
	r.seen[how]++
	r.history = append(r.history, "LOAD by a "+how+":\n"+r.prices.file())
	former := r.server
	switch how {
	case "reload":
		replaceFile(r.t, former.config().PolicyFile, r.prices.file())
		r.want("OK", "CL.POLICY", "LOAD")
	case "restart":
		stopServer(r.t, former)
		replaceFile(r.t, former.config().PolicyFile, r.prices.file())
		r.use(r.start(func(c *Config) { *c = *former.config() }))
	default:
		replica := r.start(policyFileWith(r.t, r.prices.file(), withLog("no", nil)))
		r.client.expect("CONFIG SET repl-diskless-sync-delay 0", "OK")
		follows(r.t, replica, testenv.Address(former.config().Port))
		c := dial(r.t, replica)
		caughtUp(r.t, r.client, c)
		c.expect("REPLICAOF NO ONE", "OK")
		stopServer(r.t, former)
		r.use(replica)
	}
	r.catchUp(r.customers...)
}

// moveZoneData stores a customer's count as a node would have whose time zone data ends the period an hour later.
func (r *ledgerRun) moveZoneData(c *ledgerCustomer) {
	if c.used == 0 || !strings.Contains(c.quota.zone, "/") || c.quota.zone == "Etc/UTC" {
		return
	}
	key := r.want("[*]", "KEYS", "cl:{"+c.id+"}:tokens:quota:*").Elements[0].Text
	tat := c.end.Add(time.Hour).UnixNano() + c.used
	r.want("OK", "SET", key, tat, "PXAT", tat/1e6+1)
	r.seen["other zone data"]++
}

// changeTerms makes one thing happen to a customer's subscription.
func (r *ledgerRun) changeTerms(c *ledgerCustomer) {
	unassign := func(words ...any) { r.want("*", append([]any{"CL.UNASSIGN", c.id}, words...)...) }
	switch plan, roll := pickOf(r.random, "pro", "pro", "daily", "short"), r.random.IntN(100); {
	case roll < 20:
		c.plan = plan
		r.webhook("plan", c.id, "PLAN", c.plan)
	case roll < 28: // an override keeps the bucket's rule; policycmd's scenarios have the end of one with another burst
		if c.trial, c.trialEnd = plan, r.now.Add(time.Duration(1+r.random.IntN(3*86400))*time.Second); c.ownRate == nil {
			c.ownRate = new(c.rate)
			r.webhook("override", c.id, "LIMIT", "calls", "rate", *c.ownRate)
		}
		r.webhook("trial", c.id, "PLAN", c.trial, "EXAT", c.trialEnd.Unix())
	case roll < 40:
		c.plan, c.trialEnd = "", time.Time{}
		unassign("PLAN")
	case roll < 66:
		c.day, c.zone = pickOf(r.random, 1, 15, 29, 31, r.now.Day(), r.now.Day()), pickOf(r.random, "", "", pickOf(r.random, ledgerZones...))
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
	case roll < 95 && !r.now.Before(c.trialEnd):
		c.ownRate = nil
		unassign("LIMIT", "calls", "rate")
	default:
		c.restart(r.random.Int64N(c.quota.count + 50))
		for range 2 {
			r.want("OK", "CL.RESET", c.id, "tokens", "quota", c.used)
		}
		r.seen["usage set"]++
	}
	r.follow(c)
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
	left, leftInBucket := max(0, c.quota.count+c.extra(r.now)-c.used), max(0, c.rate.burst-c.inBucket(r.now))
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
		c.takeFromBucket(r.now, tokens)
		c.tickets = append(c.tickets, &ledgerTicket{name, tokens, true, tokens, c.fullAt, r.now.Add(ttl)})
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
	if c.tickets = c.tickets[1:]; t.isInCount {
		c.used = max(0, c.used-(t.estimate-cost))
		r.seen["refund"]++
	}
	c.takeFromBucket(r.now, -min(max(0, t.inBucket-cost), divideUp(int64(t.regainedAt.Sub(r.now)), int64(c.rate.every))))
	r.want("[*", "CL.SETTLE", t.name, 1000, 0, c.id, "tokens", cost, c.id, "calls", cost)
}

// audit compares a customer's account.
func (r *ledgerRun) audit(c *ledgerCustomer) {
	r.t.Helper()
	reset := c.end.Sub(r.now).Milliseconds() * min(1, c.used)
	r.want(fmt.Sprintf(`* "limit" %d "used" %d "remaining" * "reset_after_ms" %d "extra" %d *"limit" %d "used" %d *`,
		c.quota.count+c.extra(r.now), c.used, reset, c.extra(r.now), c.rate.burst, c.inBucket(r.now)), "CL.USAGE", c.id)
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
	for seed := range uint64(testenv.Sizes(1, 3, 40)) {
		t.Run("seed "+strconv.FormatUint(seed, 10), func(t *testing.T) {
			r := ledgerRun{t: t, random: rand.New(rand.NewPCG(50, seed)), now: manualTime.AddDate(1, 9, 0), seen: seen} // 2028 is a leap year
			r.prices.quotas = map[string]ledgerQuota{
				"": {count: 100, period: "month", zone: "UTC"}, "pro": {count: 1000, period: "month", zone: "UTC"},
				"daily": {count: 100, period: "day", zone: "UTC"}, "short": {count: 50, period: shortPeriod},
			}
			r.prices.rates = map[string]ledgerRate{"": {time.Hour, 5}, "pro": {time.Minute, 100}, "daily": {time.Hour, 20}, "short": {time.Hour, 5}}
			r.use(r.start(policyFileWith(t, r.prices.file(), withLog("no", nil))))
			for i := range 4 {
				c := &ledgerCustomer{id: fmt.Sprint("customer", i)}
				c.quota, c.rate = c.terms(&r.prices, r.now)
				c.advance(r.now)
				r.customers = append(r.customers, c)
			}
			for range 2000 {
				r.step()
			}
		})
	}
	if len(seen) < 15 {
		t.Errorf("some events never occur: %v", seen)
	}
}
