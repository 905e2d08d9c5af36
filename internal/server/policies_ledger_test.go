package server

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// The ledger is what a billing department would write down: what was sold, and when each token was
// spent. It has no counters, and works out periods with package time.

const ledgerUnlimited = -1

// shortPeriod is the one window outside the calendar.
const shortPeriod = "6h"

// ledgerPeriods are in the order of their lengths.
var ledgerPeriods = []string{shortPeriod, "day", "week", "month", "year"}

// A ledgerRule is a line of the policy file, or a contract that overrides it.
type ledgerRule struct {
	count        int64
	period, zone string
	shadow       bool
}

func (r ledgerRule) String() string {
	count := fmt.Sprint(r.count)
	if r.count == ledgerUnlimited {
		count = "unlimited"
	}
	if r.period == shortPeriod {
		return count + "/" + shortPeriod + " window"
	}
	return count + "/" + r.period + "@" + r.zone
}

// A priceList is the policy file: one limit, with a rule for each plan.
type priceList struct {
	limit string
	rules map[string]ledgerRule // by plan; "" is the policy itself
}

func (p *priceList) file() (text string) {
	for _, plan := range slices.Sorted(maps.Keys(p.rules)) {
		text += fmt.Sprint(strings.TrimSuffix("tokens:"+plan, ":"), " ", p.limit, " ", p.rules[plan])
		if p.rules[plan].shadow {
			text += " shadow"
		}
		text += "\n"
	}
	return text
}

// A subscription says how periods are laid out. Each has a count of its own.
type subscription struct {
	limit, period, zone string
	day                 int
}

// bounds returns the start and the end of the period in which an instant lies.
func (s subscription) bounds(at time.Time) (start, end time.Time) {
	if s.period == shortPeriod {
		start = at.Truncate(6 * time.Hour)
		return start, start.Add(6 * time.Hour)
	}
	zone := ledgerLocations()[s.zone]
	year, month, day := at.In(zone).Date()
	date := func(year int, month time.Month, day int) time.Time {
		return time.Date(year, month, day, 0, 0, 0, 0, zone)
	}
	switch s.period {
	case "day":
		return date(year, month, day), date(year, month, day+1)
	case "week":
		monday := day - (int(at.In(zone).Weekday())+6)%7
		return date(year, month, monday), date(year, month, monday+7)
	case "year":
		return date(year, 1, 1), date(year+1, 1, 1)
	}
	for month -= 2; !end.After(at); month++ {
		start, end = end, date(year, month, min(s.day, date(year, month+1, 0).Day()))
	}
	return start, end
}

type ledgerEntry struct {
	subscription
	at      time.Time
	tokens  int64
	called  string // the plan that the call named
	changes int    // of the customer's subscription until then
}

type ledgerCustomer struct {
	id          string
	plan, trial string
	trialEnd    time.Time
	day         int
	zone        string
	contracts   map[string]ledgerRule   // overrides, by limit
	topUps      map[string]*ledgerTopUp // by limit
	webhooks    []topUpWebhook
	entries     []ledgerEntry

	last      subscription
	changes   int       // how often last has changed
	commanded time.Time // when it last did, if that was by a command and left usage behind
}

func newLedgerCustomer(id string) ledgerCustomer {
	return ledgerCustomer{id: id, contracts: map[string]ledgerRule{}, topUps: map[string]*ledgerTopUp{}}
}

func (c *ledgerCustomer) planAt(now time.Time) string {
	if now.Before(c.trialEnd) {
		return c.trial
	}
	return c.plan
}

// terms returns the customer's rule and subscription in a call that names a plan, or "".
func (c *ledgerCustomer) terms(prices *priceList, now time.Time, called string) (ledgerRule, subscription) {
	rule := prices.rules[cmp.Or(c.planAt(now), called)]
	if contract, found := c.contracts[prices.limit]; found {
		contract.shadow = rule.shadow
		rule = contract
	}
	s := subscription{limit: prices.limit, period: rule.period, zone: rule.zone}
	switch s.period {
	case "month":
		s.zone, s.day = cmp.Or(c.zone, s.zone), max(c.day, 1)
	case shortPeriod:
		s.zone = ""
	}
	s.zone = cmp.Or(ledgerAliases[s.zone], s.zone)
	return rule, s
}

// sold returns how many tokens the customer may spend in the running period.
func (c *ledgerCustomer) sold(prices *priceList, now time.Time, called string) int64 {
	rule, s := c.terms(prices, now, called)
	if rule.count == ledgerUnlimited {
		return rule.count
	}
	return rule.count + c.topUps[prices.limit].raises(s, now)
}

// spent returns how many tokens the customer has spent in the running period. A refund stops at 0.
func (c *ledgerCustomer) spent(s subscription, now time.Time) (tokens int64) {
	start, _ := s.bounds(now)
	for _, e := range c.entries {
		if !e.at.Before(start) && e.subscription == s {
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

var (
	ledgerAliases = map[string]string{"Etc/UTC": "UTC", "US/Pacific": "America/Los_Angeles", "Asia/Katmandu": "Asia/Kathmandu"}
	ledgerZones   = []string{
		"UTC", "Etc/UTC", "Europe/Berlin", "America/Los_Angeles", "US/Pacific", "Pacific/Kiritimati", "Australia/Lord_Howe",
		"Asia/Kathmandu", "Asia/Katmandu",
	}
)

var ledgerLocations = sync.OnceValue(func() map[string]*time.Location {
	locations := map[string]*time.Location{}
	for _, name := range ledgerZones {
		locations[name], _ = time.LoadLocation(name)
	}
	return locations
})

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
	r.t.Fatalf("%s\nat %v:\n%s\nthe file:\n%s", strings.Join(own[max(0, len(own)-30):], "\n"), r.now.UTC(), fmt.Sprintf(format, args...), r.prices.file())
}

// webhook sends a change, and often repeats it, as a billing system does.
func (r *ledgerRun) webhook(kind string, words ...any) {
	r.seen[kind]++
	for range 1 + r.random.IntN(2) {
		r.want("OK", append([]any{"CL.ASSIGN"}, words...)...)
	}
}

// passTime goes on by some hours, or to a second on either side of the end of a customer's period.
func (r *ledgerRun) passTime(c *ledgerCustomer) {
	_, s := c.terms(&r.prices, r.now, "")
	_, end := s.bounds(r.now)
	switch left := end.Sub(r.now); {
	case r.random.IntN(150) == 0 && left < 40*24*time.Hour:
		r.now = end.Add(-time.Second)
	case left > 8*time.Hour || r.random.IntN(2) == 0:
		r.now = r.now.Add(time.Duration(r.random.IntN(5*3600)) * time.Second)
	case left > time.Second:
		r.now = end.Add(-time.Second)
	default:
		r.now = end
		r.seen["the first second of a period"]++
	}
	setTime(r.server, r.now)
}

// noteChanges counts the customers' changes of subscription.
func (r *ledgerRun) noteChanges(byCommand bool) {
	for i := range r.customers {
		c := &r.customers[i]
		if _, s := c.terms(&r.prices, r.now, ""); s != c.last {
			if c.commanded = (time.Time{}); byCommand && c.last.limit != "" && c.spent(c.last, r.now) > 0 {
				c.commanded = r.now
			}
			c.last = s
			c.changes++
		}
	}
}

func (r *ledgerRun) anyPeriod() string {
	return pickOf(r.random, append(ledgerPeriods, "month", "month", "month")...)
}

func (r *ledgerRun) editFile() {
	plan := pickOf(r.random, "", "pro")
	rule := r.prices.rules[plan]
	switch r.seen["edit"]++; r.random.IntN(12) {
	case 0:
		r.prices.limit = pickOf(r.random, "quota", "renamed")
	case 1:
		rule.zone = pickOf(r.random, ledgerZones...)
	case 2, 3:
		rule.period = r.anyPeriod()
	default:
		rule.count = 50 + r.random.Int64N(1000)
	}
	r.prices.rules[plan] = rule
	replaceFile(r.t, r.server.config().PolicyFile, r.prices.file())
	r.want("OK", "CL.POLICY", "LOAD")
}

var ledgerPlans = []string{"off", "pro", "pro", "pro", "max", "daily", "yearly", "short", "soft"}

// changeTerms makes one thing happen to a customer's subscription.
func (r *ledgerRun) changeTerms(c *ledgerCustomer) {
	switch roll := r.random.IntN(100); {
	case roll < 27:
		c.plan = pickOf(r.random, ledgerPlans...)
		r.webhook("plan", c.id, "PLAN", c.plan)
	case roll < 35:
		c.trial, c.trialEnd = pickOf(r.random, ledgerPlans...), r.now.Add(time.Duration(r.random.IntN(20*86400))*time.Second)
		r.webhook("trial", c.id, "PLAN", c.trial, "EXAT", c.trialEnd.Unix())
	case roll < 45:
		c.plan, c.trialEnd = "", time.Time{}
		r.want("*", "CL.UNASSIGN", c.id, "PLAN")
	case roll < 49:
		c.plan = ""
		r.want("*", "CL.UNASSIGN", c.id, "PLAN", "LASTING")
	case roll < 72:
		c.day, c.zone = pickOf(r.random, 1, 1, 15, 15, 28, 29, 30, 31), pickOf(r.random, "", "", pickOf(r.random, ledgerZones...))
		r.webhook("billing day", c.id, "CYCLE", strings.TrimSuffix(fmt.Sprint(c.day, "@", c.zone), "@"))
	case roll < 79:
		c.day, c.zone = 0, ""
		r.want("*", "CL.UNASSIGN", c.id, "CYCLE")
	case roll < 83:
		contract := ledgerRule{count: pickOf[int64](r.random, 0, 700, ledgerUnlimited), period: r.anyPeriod(), zone: pickOf(r.random, ledgerZones...)}
		c.contracts[r.prices.limit] = contract
		r.webhook("contract", c.id, "LIMIT", "tokens", r.prices.limit, contract)
	case roll < 96:
		for _, limit := range []string{"quota", "renamed"} {
			delete(c.contracts, limit)
			r.want("*", "CL.UNASSIGN", c.id, "LIMIT", "tokens", limit)
		}
	case roll < 98:
		c.entries = nil
		r.want("*", "CL.RESET", c.id, "tokens")
	default:
		*c = newLedgerCustomer(c.id)
		r.want("*", "CL.RESET", c.id)
		r.want("*", "CL.UNASSIGN", c.id, "ALL")
		r.want("[]", "KEYS", "*{"+c.id+"}*")
		r.seen["erased"]++
	}
}

func inCall(plan string) string { return strings.TrimSuffix("tokens:"+plan, ":") }

// spend asks for tokens, often for exactly what is left or one more.
func (r *ledgerRun) spend(c *ledgerCustomer) {
	called := pickOf(r.random, "", "", "", pickOf(r.random, ledgerPlans...))
	if t := c.topUps[r.prices.limit]; t.runs(r.now) && t.offered == offeredUnknown {
		called = ""
	}
	rule, s := c.terms(&r.prices, r.now, called)
	sold, spent := c.sold(&r.prices, r.now, called), c.spent(s, r.now)
	tokens := pickOf(r.random, 1+r.random.Int64N(60), 1+r.random.Int64N(200), max(0, sold-spent-40), max(0, sold-spent), max(0, sold-spent)+1)
	_, end := s.bounds(r.now)
	check := func(format string, args ...any) {
		r.want(fmt.Sprintf(format, args...), "CL.CHECK", c.id, inCall(called), tokens)
	}
	switch {
	case sold == ledgerUnlimited:
		check("[0 -1 -1 *")
	case rule.shadow:
		if check(`[0 -1 -1 [[* %d %d *`, sold, max(0, sold-spent-tokens)); spent+tokens > sold {
			r.seen["beyond a soft quota"]++
		}
	case max(tokens, 1) > sold:
		check("[1 0 -1 *")
		r.seen["more than was sold"]++
		return
	case spent+max(tokens, 1) > sold:
		check("[1 0 %d *", end.Sub(r.now).Milliseconds())
		r.seen["used up"]++
		return
	default:
		check(`[0 0 -1 [[* 0 0 %d %d -1 *`, sold, sold-spent-tokens)
	}
	c.entries = append(c.entries, ledgerEntry{s, r.now, tokens, called, c.changes})
}

// correct settles one of the customer's last calls with AGO, where the manual says what that does.
func (r *ledgerRun) correct(c *ledgerCustomer) {
	if len(c.entries) == 0 {
		return
	}
	call := c.entries[len(c.entries)-1-r.random.IntN(min(len(c.entries), 6))]
	correction := call
	correction.tokens = pickOf(r.random, -max(0, call.tokens), -max(0, call.tokens)/2, 40)
	_, correction.subscription = c.terms(&r.prices, r.now, call.called)
	switch {
	case call.changes == c.changes && call.subscription == correction.subscription:
	case call.changes != c.changes-1 || call.called != "" || !call.at.Before(c.commanded) || call.subscription == correction.subscription:
		return
	case correction.tokens < 0:
		r.seen["refund for a call that another count has"]++
		r.want("[*", "CL.CHARGE", c.id, "tokens", correction.tokens, "AGO", r.now.Sub(call.at).Milliseconds())
		return
	default:
		correction.changes = -2 // it is in the new count with the old time, so it cannot be corrected again
	}
	c.entries = append(c.entries, correction)
	if start, _ := correction.bounds(r.now); call.at.Before(start) {
		r.seen["correction of an earlier period"]++
	}
	r.want("[*", "CL.CHARGE", c.id, inCall(call.called), correction.tokens, "AGO", r.now.Sub(call.at).Milliseconds())
}

// audit compares a customer's account.
func (r *ledgerRun) audit(c *ledgerCustomer) {
	_, s := c.terms(&r.prices, r.now, "")
	usage := r.want(fmt.Sprintf(`* "used" %d *`, c.spent(s, r.now)), "CL.USAGE", c.id)
	r.auditTopUp(c, usage)
	if want := fmt.Sprintf(`* "limit" %d "used" *`, c.sold(&r.prices, r.now, "")); !fits(want, usage.String()) {
		r.fail(c.id, " got %s\nwant %s", usage, want)
	}
}

// auditLists compares the lists that support sees.
func (r *ledgerRun) auditLists() {
	var onPro, nearQuota []string
	for i := range r.customers {
		c := &r.customers[i]
		if r.audit(c); c.planAt(r.now) == "pro" {
			onPro = append(onPro, c.id)
		}
		_, s := c.terms(&r.prices, r.now, "")
		if sold, spent := c.sold(&r.prices, r.now, ""), c.spent(s, r.now); sold != ledgerUnlimited && spent > 0 && spent*100 >= sold*80 {
			nearQuota = append(nearQuota, c.id)
		}
	}
	for filter, want := range map[string][]string{"PLAN pro": onPro, "USED 80": nearQuota} {
		if got := scanAllIdentities(r.client, filter); !slices.Equal(got, want) {
			r.fail("customer", "CL.SCAN %s gives %v, want %v", filter, got, want)
		}
	}
}

// step lets some time pass, and one thing happen.
func (r *ledgerRun) step() {
	c := &r.customers[r.random.IntN(len(r.customers))]
	r.passTime(c)
	r.noteChanges(false)
	r.audit(c)
	switch roll := r.random.IntN(100); {
	case roll < 2:
		r.editFile()
		r.noteChanges(false)
	case roll < 20:
		r.changeTerms(c)
		r.noteChanges(true)
		r.auditMove(c)
	case roll < 28:
		for range 1 + r.random.IntN(2) {
			r.sellTopUp(c)
			r.audit(c)
		}
	case roll < 36:
		r.repeatWebhook(c)
	case roll < 48:
		r.correct(c)
	case roll < 51:
		r.wander(c)
	default:
		r.spend(c)
	}
	if r.audit(c); r.random.IntN(20) == 0 {
		r.auditLists()
	}
}

// TestPoliciesAgainstLedger follows customers through years. Each gets what was sold, in each period.
func TestPoliciesAgainstLedger(t *testing.T) {
	testenv.SkipUnlessAll(t)
	parallel(t)
	seen := map[string]int{}
	for seed := range uint64(testenv.Size(2, 40)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := ledgerRun{t: t, random: rand.New(rand.NewPCG(50, seed)), now: manualTime.AddDate(1, 6, 0), seen: seen} // 2028 is a leap year
			r.prices = priceList{"quota", map[string]ledgerRule{
				"": {100, "month", "UTC", false}, "off": {0, "month", "UTC", false}, "pro": {1000, "month", "UTC", false},
				"max": {ledgerUnlimited, "month", "Etc/UTC", false}, "soft": {300, "month", "UTC", true},
				"daily": {100, "day", "UTC", false}, "yearly": {2000, "year", "UTC", false}, "short": {50, shortPeriod, "", false},
			}}
			r.server = startFrozenServer(t, r.now, policyFileWith(t, r.prices.file(), func(c *Config) { c.Shards, c.LogLevel = 2, "nothing" }))
			r.client = dial(t, r.server)
			for i := range 4 {
				r.customers = append(r.customers, newLedgerCustomer(fmt.Sprint("customer", i)))
			}
			for range 2700 { // over a year
				r.step()
			}
		})
	}
	if len(seen) < 23 {
		t.Errorf("some events never occur: %v", seen)
	}
}
