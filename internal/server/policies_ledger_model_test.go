package server

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// The ledger is what TestPoliciesAgainstLedger holds the server to. It has no keys: for each customer it keeps one number for the
// limit "tokens quota", which is a window, and one for "calls rate", which is a bucket. It works out periods with package time.

// shortPeriod is the one window outside the calendar.
const shortPeriod = "6h"

// ledgerPeriods are in the order of their lengths.
var ledgerPeriods = []string{shortPeriod, "day", "week", "month"}

var ledgerZones = []string{
	"UTC", "Etc/UTC", "Europe/Berlin", "America/Los_Angeles", "US/Pacific", "Pacific/Kiritimati", "Australia/Lord_Howe", "Asia/Kathmandu",
}

var ledgerLocations = sync.OnceValue(func() map[string]*time.Location {
	locations := map[string]*time.Location{}
	for _, name := range ledgerZones {
		locations[name], _ = time.LoadLocation(name)
	}
	return locations
})

// A ledgerQuota is a rule of the window, with the customer's billing day once terms has applied that.
type ledgerQuota struct {
	count        int64
	period, zone string
	day, second  int
}

func (q ledgerQuota) String() string {
	if q.period == shortPeriod {
		return fmt.Sprint(q.count, "/", shortPeriod, " window")
	}
	return fmt.Sprint(q.count, "/", q.period, "@", q.zone)
}

// bounds returns the start and the end of the period in which an instant lies.
func (q ledgerQuota) bounds(at time.Time) (start, end time.Time) {
	if q.period == shortPeriod {
		start = at.Truncate(6 * time.Hour)
		return start, start.Add(6 * time.Hour)
	}
	zone := ledgerLocations()[q.zone]
	year, month, day := at.In(zone).Date()
	date := func(year int, month time.Month, day int) time.Time {
		return time.Date(year, month, day, 0, 0, q.second, 0, zone)
	}
	switch q.period {
	case "day":
		return date(year, month, day), date(year, month, day+1)
	case "week":
		monday := day - (int(at.In(zone).Weekday())+6)%7
		return date(year, month, monday), date(year, month, monday+7)
	}
	for month -= 2; !end.After(at); month++ {
		start, end = end, date(year, month, min(q.day, date(year, month+1, 0).Day()))
	}
	return start, end
}

func (q ledgerQuota) length() int { return slices.Index(ledgerPeriods, q.period) }

// A ledgerRate is a rule of the bucket.
type ledgerRate struct {
	every time.Duration
	burst int64
}

func (r ledgerRate) String() string {
	return fmt.Sprintf("1/%.0fs burst %d", r.every.Seconds(), r.burst)
}

// A priceList is the policy file. It has the rules by plan, and "" is the policy itself.
type priceList struct {
	quotas map[string]ledgerQuota
	rates  map[string]ledgerRate
}

func (p *priceList) file() (text string) {
	for _, plan := range slices.Sorted(maps.Keys(p.quotas)) {
		owner := strings.TrimSuffix(":"+plan, ":")
		text += fmt.Sprintf("tokens%s quota %v\ncalls%s rate %v\n", owner, p.quotas[plan], owner, p.rates[plan])
	}
	return text
}

// A ledgerTopUp belongs to the customer's count.
type ledgerTopUp struct {
	sum, gone int64
	told      time.Time // the end that its webhook gives
	end       time.Time
	length    int // of its period
}

// A ledgerTicket is an open reservation of both limits.
type ledgerTicket struct {
	name               string
	estimate           int64
	isInCount          bool
	inBucket           int64     // of its tokens
	regainedAt, closes time.Time // when the bucket has them back, and when the ticket expires
}

type ledgerCustomer struct {
	id          string
	plan, trial string
	trialEnd    time.Time
	day, second int
	zone        string
	ownQuota    *ledgerQuota
	ownRate     *ledgerRate

	quota      ledgerQuota // in force
	used       int64
	end        time.Time // of the count
	monthBegan time.Time // the last time at which the count was in a month that had just begun
	rate       ledgerRate
	fullAt     time.Time
	topUp      ledgerTopUp
	tickets    []*ledgerTicket
}

// terms returns the rules that apply to the customer.
func (c *ledgerCustomer) terms(prices *priceList, now time.Time) (ledgerQuota, ledgerRate) {
	plan := c.plan
	if now.Before(c.trialEnd) {
		plan = c.trial
	}
	q, r := prices.quotas[plan], prices.rates[plan]
	if c.ownQuota != nil {
		q = *c.ownQuota
	}
	if c.ownRate != nil {
		r = *c.ownRate
	}
	if q.period == "month" {
		q.zone, q.day, q.second = cmp.Or(c.zone, q.zone), max(c.day, 1), c.second
	}
	return q, r
}

// extra returns by how much the top-up raises the quota.
func (c *ledgerCustomer) extra(now time.Time) int64 {
	if t := c.topUp; now.Before(t.end) && t.length == c.quota.length() {
		return t.sum - t.gone
	}
	return 0
}

func (c *ledgerCustomer) inBucket(now time.Time) int64 {
	return divideUp(int64(c.fullAt.Sub(now)), int64(c.rate.every))
}

func (c *ledgerCustomer) takeFromBucket(now time.Time, tokens int64) {
	c.fullAt = slices.MaxFunc([]time.Time{now, c.fullAt}, time.Time.Compare).Add(time.Duration(tokens) * c.rate.every)
}

// restart begins a new count.
func (c *ledgerCustomer) restart(used int64) {
	c.used = used
	for _, t := range c.tickets {
		t.isInCount = false
	}
}

// advance ends the count if its period has ended.
func (c *ledgerCustomer) advance(now time.Time) {
	if !now.Before(c.end) {
		c.restart(0)
		_, c.end = c.quota.bounds(now)
	}
}

// changeQuota is the rule under test: what is used stays used, except in a fresh month.
func (c *ledgerCustomer) changeQuota(to ledgerQuota, now time.Time) (isFresh bool) {
	from, t := c.quota, &c.topUp
	isRecent := func(start time.Time) bool { return now.Sub(start) < 24*time.Hour }
	oldStart, _ := from.bounds(now)
	start, end := to.bounds(now)
	c.quota, c.end = to, end
	isOtherPeriod := ledgerQuota{0, from.period, from.zone, from.day, from.second} != ledgerQuota{0, to.period, to.zone, to.day, to.second}
	if !isOtherPeriod {
		return false
	}
	isFresh = c.used > 0 && to.period == "month" && from.period != shortPeriod && isRecent(start) && !isRecent(oldStart) && !isRecent(c.monthBegan)
	if isFresh {
		c.monthBegan = start
	} else if c.used > 0 && from.period == "month" && isRecent(oldStart) {
		c.monthBegan = oldStart
	}
	if now.Before(t.end) {
		if wasActive := t.length == from.length(); wasActive && (isFresh || to.length() < t.length) {
			spent := min(t.sum-t.gone, max(0, c.used-from.count))
			t.gone, c.used = t.gone+spent, c.used-spent
		}
		if to.length() == t.length {
			t.end = slices.MinFunc([]time.Time{t.told, end}, time.Time.Compare)
		}
	}
	if isFresh || c.used == 0 {
		c.restart(0)
	}
	return isFresh
}

// changeRate carries over at most the new burst.
func (c *ledgerCustomer) changeRate(to ledgerRate, now time.Time) {
	from, used := c.rate, c.inBucket(now)
	if c.rate = to; from.every == to.every && used <= to.burst {
		return
	}
	kept := min(used, to.burst)
	c.fullAt = now.Add(time.Duration(kept) * to.every)
	for _, t := range c.tickets {
		ahead := min(kept, divideUp(int64(t.regainedAt.Sub(now)), int64(from.every)))
		t.inBucket, t.regainedAt = max(0, t.inBucket-(used-kept)), now.Add(time.Duration(ahead)*to.every)
	}
}
