package server

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testenv"
)

// The ledger is what a billing department would write down: what was sold, and when each token was
// spent. It has no counters, and works out periods with package time.

const ledgerUnlimited = -1

// A priceList is the policy file: one monthly limit, with a count for each plan.
type priceList struct {
	limit, zone string
	counts      map[string]int64 // by plan; "" is the policy itself
}

func ledgerRule(count int64, period string) string {
	if count == ledgerUnlimited {
		return "unlimited/" + period
	}
	return fmt.Sprint(count, "/", period)
}

func (p *priceList) period() string { return "month@" + p.zone }

func (p *priceList) file() (text string) {
	for plan, count := range p.counts {
		text += fmt.Sprintln(strings.TrimSuffix("tokens:"+plan, ":"), p.limit, ledgerRule(count, p.period()))
	}
	return text
}

// A subscription says how months are laid out. Each has a count of its own.
type subscription struct {
	limit, zone string
	day         int
}

// month returns the start and the end of the month in which an instant lies.
func (s subscription) month(at time.Time) (start, end time.Time) {
	zone := ledgerLocations()[s.zone]
	year, month, _ := at.In(zone).Date()
	for month -= 2; !end.After(at); month++ {
		lastDay := time.Date(year, month+1, 0, 0, 0, 0, 0, time.UTC).Day()
		start, end = end, time.Date(year, month, min(s.day, lastDay), 0, 0, 0, 0, zone)
	}
	return start, end
}

type ledgerEntry struct {
	subscription
	at     time.Time
	tokens int64
}

type ledgerTerm struct {
	count     int64
	end, told time.Time // told is the end that an extra was given, if any
}

type ledgerCustomer struct {
	id          string
	plan, trial string
	trialEnd    time.Time
	day         int
	zone        string
	contracts   map[string]int64      // overrides, by limit
	extras      map[string]ledgerTerm // by limit
	entries     []ledgerEntry
}

func newLedgerCustomer(id string) ledgerCustomer {
	return ledgerCustomer{id: id, contracts: map[string]int64{}, extras: map[string]ledgerTerm{}}
}

func (c *ledgerCustomer) subscription(prices *priceList) subscription {
	return subscription{prices.limit, cmp.Or(c.zone, prices.zone), max(c.day, 1)}
}

func (c *ledgerCustomer) planAt(now time.Time) string {
	if now.Before(c.trialEnd) {
		return c.trial
	}
	return c.plan
}

// sold returns how many tokens the customer may spend this month.
func (c *ledgerCustomer) sold(prices *priceList, now time.Time) int64 {
	count, found := c.contracts[prices.limit]
	if !found {
		count = prices.counts[c.planAt(now)]
	}
	if extra := c.extras[prices.limit]; now.Before(extra.end) && count != ledgerUnlimited {
		count += extra.count
	}
	return count
}

// spent returns how many tokens the customer has spent this month. A refund stops at 0.
func (c *ledgerCustomer) spent(prices *priceList, now time.Time) (tokens int64) {
	s := c.subscription(prices)
	start, _ := s.month(now)
	for _, e := range c.entries {
		if e.subscription == s && !e.at.Before(start) {
			tokens = max(0, tokens+e.tokens)
		}
	}
	return tokens
}

// A ledgerRun is a server, and the ledger that it must agree with.
type ledgerRun struct {
	t         *testing.T
	server    *Server
	client    *client
	random    *rand.Rand
	now       time.Time
	prices    priceList
	customers []ledgerCustomer
	history   []string
	seen      map[string]int // how often each kind of event has occurred
}

func pickOf[T any](random *rand.Rand, of ...T) T { return of[random.IntN(len(of))] }

var ledgerZones = []string{"UTC", "Europe/Berlin", "America/Los_Angeles", "Pacific/Kiritimati", "Australia/Lord_Howe", "Asia/Kathmandu"}

var ledgerLocations = sync.OnceValue(func() map[string]*time.Location {
	locations := map[string]*time.Location{}
	for _, name := range ledgerZones {
		locations[name], _ = time.LoadLocation(name)
	}
	return locations
})

func (r *ledgerRun) want(reply string, words ...any) {
	r.t.Helper()
	var texts []string
	for _, word := range words {
		texts = append(texts, fmt.Sprint(word))
	}
	r.history = append(r.history, r.now.Format(time.RFC3339)+" "+strings.Join(texts, " "))
	if got := r.client.do(texts...); !fits(reply, got) {
		own := slices.DeleteFunc(r.history, func(line string) bool { return len(texts) > 1 && !strings.Contains(line, " "+texts[1]) })
		r.t.Fatalf("%s\n got %s\nwant %s\nthe file:\n%s", strings.Join(own[max(0, len(own)-25):], "\n"), got, reply, r.prices.file())
	}
}

// webhook sends a change, and often repeats it, as a billing system does.
func (r *ledgerRun) webhook(kind string, words ...any) {
	r.seen[kind]++
	for range 1 + r.random.IntN(2) {
		r.want("OK", append([]any{"CL.ASSIGN"}, words...)...)
	}
}

// passTime goes on by some hours, or to a second on either side of the end of a customer's month.
func (r *ledgerRun) passTime(c *ledgerCustomer) {
	_, end := c.subscription(&r.prices).month(r.now)
	switch left := end.Sub(r.now); {
	case left > 3*24*time.Hour || r.random.IntN(2) == 0:
		r.now = r.now.Add(time.Duration(r.random.IntN(10*3600)) * time.Second)
	case left > time.Second:
		r.now = end.Add(-time.Second)
	default:
		r.now = end
		r.seen["the first second of a month"]++
	}
	setTime(r.server, r.now)
}

func (r *ledgerRun) editFile() {
	switch r.seen["edit"]++; r.random.IntN(8) {
	case 0:
		r.prices.limit = pickOf(r.random, "month", "monthly")
	case 1:
		// An override has a zone of its own, which the ledger does not record.
		if !slices.ContainsFunc(r.customers, func(c ledgerCustomer) bool { return len(c.contracts) > 0 }) {
			r.prices.zone = pickOf(r.random, ledgerZones...)
			r.seen["another zone in the file"]++
		}
	default:
		r.prices.counts[pickOf(r.random, "", "pro")] = 50 + r.random.Int64N(1000)
	}
	replaceFile(r.t, r.server.config().PolicyFile, r.prices.file())
	r.want("OK", "CL.POLICY", "LOAD")
}

// changeTerms makes one thing happen to a customer's subscription.
func (r *ledgerRun) changeTerms(c *ledgerCustomer) {
	limit, before := r.prices.limit, c.subscription(&r.prices)
	switch roll := r.random.IntN(100); {
	case roll < 25:
		c.plan = pickOf(r.random, "off", "pro", "pro", "max")
		r.webhook("plan", c.id, "PLAN", c.plan)
	case roll < 35:
		c.trial, c.trialEnd = pickOf(r.random, "pro", "max"), r.now.Add(time.Duration(r.random.IntN(20*86400))*time.Second)
		r.webhook("trial", c.id, "PLAN", c.trial, "EXAT", c.trialEnd.Unix())
	case roll < 40:
		c.plan, c.trialEnd = "", time.Time{}
		r.want("*", "CL.UNASSIGN", c.id, "PLAN")
	case roll < 52:
		c.day, c.zone = pickOf(r.random, 1, 15, 28, 29, 30, 31), pickOf(r.random, append(ledgerZones, "", "")...)
		r.webhook("billing day", c.id, "CYCLE", strings.TrimSuffix(fmt.Sprint(c.day, "@", c.zone), "@"))
	case roll < 54:
		c.day, c.zone = 0, ""
		r.want("*", "CL.UNASSIGN", c.id, "CYCLE")
	case roll < 80:
		extra := ledgerTerm{count: r.random.Int64N(6) * 100}
		words := []any{c.id, "EXTRA", "tokens", limit, extra.count}
		if _, extra.end = before.month(r.now); r.random.IntN(3) == 0 {
			extra.told = r.now.Add(time.Duration(r.random.IntN(40*86400)) * time.Second)
			words, extra.end = append(words, "EXAT", extra.told.Unix()), earlierOf(extra.end, extra.told)
		}
		c.extras[limit] = extra
		r.webhook("top-up", words...)
	case roll < 83:
		c.contracts[limit] = pickOf[int64](r.random, 0, 700, ledgerUnlimited)
		r.webhook("contract", c.id, "LIMIT", "tokens", limit, ledgerRule(c.contracts[limit], r.prices.period()))
	case roll < 94:
		for _, limit := range []string{"month", "monthly"} {
			delete(c.contracts, limit)
			r.want("*", "CL.UNASSIGN", c.id, "LIMIT", "tokens", limit)
		}
	case roll < 97:
		c.entries = nil
		r.want("*", "CL.RESET", c.id, "tokens")
	default:
		*c = newLedgerCustomer(c.id)
		r.want("*", "CL.RESET", c.id)
		r.want("*", "CL.UNASSIGN", c.id, "ALL")
		r.want("[]", "KEYS", "*{"+c.id+"}*")
		r.seen["erased"]++
	}
	// A top-up is for the running month, also if that gets another end.
	if extra, after := c.extras[limit], c.subscription(&r.prices); after != before && r.now.Before(extra.end) {
		_, end := after.month(r.now)
		extra.end = earlierOf(end, cmp.Or(extra.told, end))
		c.extras[limit] = extra
		r.seen["top-up on another billing day"]++
	}
}

func earlierOf(a, b time.Time) time.Time {
	return slices.MinFunc([]time.Time{a, b}, time.Time.Compare)
}

// spend asks for tokens, often for exactly what is left or one more.
func (r *ledgerRun) spend(c *ledgerCustomer) {
	sold, spent := c.sold(&r.prices, r.now), c.spent(&r.prices, r.now)
	tokens := pickOf(r.random, 1+r.random.Int64N(60), 1+r.random.Int64N(60), max(0, sold-spent), max(0, sold-spent)+1)
	_, end := c.subscription(&r.prices).month(r.now)
	switch {
	case sold == ledgerUnlimited:
		r.want("[0 -1 -1 *", "CL.CHECK", c.id, "tokens", tokens)
	case max(tokens, 1) > sold:
		r.want("[1 0 -1 *", "CL.CHECK", c.id, "tokens", tokens)
		r.seen["more than was sold"]++
		return
	case spent+max(tokens, 1) > sold:
		r.want(fmt.Sprintf("[1 0 %d *", end.Sub(r.now).Milliseconds()), "CL.CHECK", c.id, "tokens", tokens)
		r.seen["used up"]++
		return
	default:
		r.want(fmt.Sprintf(`[0 0 -1 [[* 0 0 %d %d -1 *`, sold, sold-spent-tokens), "CL.CHECK", c.id, "tokens", tokens)
	}
	c.entries = append(c.entries, ledgerEntry{c.subscription(&r.prices), r.now, tokens})
}

// correct settles one of the customer's last calls.
func (r *ledgerRun) correct(c *ledgerCustomer) {
	if len(c.entries) == 0 {
		return
	}
	call := c.entries[len(c.entries)-1-r.random.IntN(min(len(c.entries), 6))]
	correction := ledgerEntry{c.subscription(&r.prices), call.at, pickOf(r.random, -call.tokens, -call.tokens/2, 40)}
	c.entries = append(c.entries, correction)
	if start, _ := correction.month(r.now); call.at.Before(start) {
		r.seen["correction of an earlier month"]++
	}
	r.want("[*", "CL.CHARGE", c.id, "tokens", correction.tokens, "AGO", r.now.Sub(call.at).Milliseconds())
}

// audit compares a customer's account, and the lists that support sees.
func (r *ledgerRun) audit(c *ledgerCustomer) {
	r.want(fmt.Sprintf(`* "limit" %d "used" %d *`, c.sold(&r.prices, r.now), c.spent(&r.prices, r.now)), "CL.USAGE", c.id)
	if r.random.IntN(10) > 0 {
		return
	}
	var onPro, nearQuota []string
	for _, c := range r.customers {
		if c.planAt(r.now) == "pro" {
			onPro = append(onPro, c.id)
		}
		if sold, spent := c.sold(&r.prices, r.now), c.spent(&r.prices, r.now); sold != ledgerUnlimited && spent > 0 && spent*100 >= sold*80 {
			nearQuota = append(nearQuota, c.id)
		}
	}
	for filter, want := range map[string][]string{"PLAN pro": onPro, "USED 80": nearQuota} {
		if got := scanAllIdentities(r.client, filter); !slices.Equal(got, want) {
			r.t.Fatalf("%v: CL.SCAN %s gives %v, want %v", r.now, filter, got, want)
		}
	}
}

// TestPoliciesAgainstLedger follows customers through years. Each gets exactly what was sold, in each month.
func TestPoliciesAgainstLedger(t *testing.T) {
	parallel(t)
	for seed := range uint64(testenv.Size(2, 40)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := ledgerRun{t: t, random: rand.New(rand.NewPCG(50, seed)), now: manualTime, seen: map[string]int{}}
			r.prices = priceList{"month", "UTC", map[string]int64{"": 100, "off": 0, "pro": 1000, "max": ledgerUnlimited}}
			r.server = startFrozenServer(t, r.now, policyFileWith(t, r.prices.file(), func(c *Config) { c.Shards, c.LogLevel = 2, "nothing" }))
			r.client = dial(t, r.server)
			for i := range 4 {
				r.customers = append(r.customers, newLedgerCustomer(fmt.Sprint("customer", i)))
			}
			for end := r.now.AddDate(3, 0, 0); r.now.Before(end); { // 2028 is a leap year
				if err := r.client.SetDeadline(time.Now().Add(patience)); err != nil { // all years may take longer on a busy machine
					t.Fatal(err)
				}
				c := &r.customers[r.random.IntN(len(r.customers))]
				r.passTime(c)
				switch roll := r.random.IntN(100); {
				case roll < 3:
					r.editFile()
				case roll < 25:
					r.changeTerms(c)
				case roll < 40:
					r.correct(c)
				default:
					r.spend(c)
				}
				r.audit(c)
			}
			if len(r.seen) < 13 {
				t.Errorf("some events never occur: %v", r.seen)
			}
		})
	}
}
