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

// The ledger is what TestPoliciesAgainstLedger holds the server to. For each customer it keeps the count of the limit "tokens quota",
// which is a window, the bucket of "calls rate", and those that wait for their rule to return. It works out periods with package time.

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
	name     string
	estimate int64
	closes   time.Time
}

// A ledgerCount is the usage of the window in one period.
type ledgerCount struct {
	quota ledgerQuota
	used  int64
	end   time.Time
	holds []*ledgerTicket // whose estimates it has
}

// restart begins a new count.
func (n *ledgerCount) restart(used int64) { n.used, n.holds = used, nil }

// A ledgerBucket is the usage of the bucket at one rate.
type ledgerBucket struct {
	every  time.Duration
	fullAt time.Time
	holds  map[*ledgerTicket]ledgerHold
}

// A ledgerHold is what a bucket has of a ticket's tokens, and when it has them back.
type ledgerHold struct {
	tokens     int64
	regainedAt time.Time
}

func newLedgerBucket(every time.Duration) *ledgerBucket {
	return &ledgerBucket{every: every, holds: map[*ledgerTicket]ledgerHold{}}
}

func (b *ledgerBucket) tokensUntil(then, now time.Time) int64 {
	return divideUp(int64(max(0, then.Sub(now))), int64(b.every))
}

func (b *ledgerBucket) used(now time.Time) int64 { return b.tokensUntil(b.fullAt, now) }

func (b *ledgerBucket) take(now time.Time, tokens int64) {
	b.fullAt = slices.MaxFunc([]time.Time{now, b.fullAt}, time.Time.Compare).Add(time.Duration(tokens) * b.every)
}

// raise gives the bucket up to so many of another's tokens, unless it has more.
func (b *ledgerBucket) raise(from *ledgerBucket, most int64, now time.Time) {
	used := from.used(now)
	kept := min(used, most)
	if fullAt := now.Add(time.Duration(kept) * b.every); kept > 0 && fullAt.After(b.fullAt) {
		b.fullAt, b.holds = fullAt, map[*ledgerTicket]ledgerHold{}
		for t, h := range from.holds {
			ahead := min(kept, from.tokensUntil(h.regainedAt, now))
			b.holds[t] = ledgerHold{max(0, h.tokens-(used-kept)), now.Add(time.Duration(ahead) * b.every)}
		}
	}
}

type ledgerCustomer struct {
	id          string
	plan, trial string
	trialEnd    time.Time
	day, second int
	zone        string
	ownQuota    *ledgerQuota
	ownRate     *ledgerRate

	ledgerCount             // in force
	waiting     ledgerCount // of the other length
	monthBegan  time.Time   // the last time at which the count was in a month that had just begun
	topUp       ledgerTopUp

	rate          ledgerRate
	bucket        *ledgerBucket
	parked, uncut map[time.Duration]*ledgerBucket // by rate: before another rate, and before a smaller burst

	tickets []*ledgerTicket
	callsAt time.Time // unless zero: when it calls at the latest, since the server has yet to move its usage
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

// advance ends the counts whose periods have ended.
func (c *ledgerCustomer) advance(now time.Time) {
	if !now.Before(c.end) {
		c.restart(0)
		_, c.end = c.quota.bounds(now)
	}
	if !now.Before(c.waiting.end) {
		c.waiting = ledgerCount{}
	}
}

// calendar returns the quota without its count.
func (q ledgerQuota) calendar() ledgerQuota {
	q.count = 0
	return q
}

// changeQuota is the rule under test: what is used stays used, except in a fresh month, and a shorter period has a count of its own.
func (c *ledgerCustomer) changeQuota(to ledgerQuota, now time.Time, isEdit bool) (isFresh bool) {
	old, own, source := c.ledgerCount, ledgerCount{quota: to}, c.ledgerCount
	if _, own.end = to.bounds(now); old.quota.calendar() == to.calendar() {
		c.quota = to
		return false
	}
	if old.quota.length() != to.length() {
		back := c.waiting
		if back.quota.count = to.count; to.length() < old.quota.length() {
			source = ledgerCount{}
		}
		if c.waiting = old; back.quota == to {
			own = back
		} else if back.used > 0 && back.used >= source.used {
			source = back
		}
	}
	if source.used == 0 && isEdit {
		source = ledgerCount{} // the server knows nothing of a caller without usage
	}
	if source.quota.period == "month" && to.period == "month" && source.quota.day == to.day {
		if _, own.end = to.bounds(source.end.AddDate(0, 0, -14)); !own.end.After(now) {
			own.end = source.end
		}
	}
	if source.used > 0 {
		isFresh = c.startsFreshMonth(source, to, now)
	}
	if t := &c.topUp; now.Before(t.end) && to.length() == t.length {
		if isFresh && source.quota.length() == t.length {
			t.gone += min(t.sum-t.gone, max(0, source.used-source.quota.count))
		}
		t.end = slices.MinFunc([]time.Time{t.told, own.end}, time.Time.Compare)
	}
	if !isFresh && source.used > own.used {
		own.used, own.holds = source.used, slices.Clone(source.holds)
	}
	c.ledgerCount = own
	return isFresh
}

func (c *ledgerCustomer) startsFreshMonth(from ledgerCount, to ledgerQuota, now time.Time) (isFresh bool) {
	isRecent := func(start time.Time) bool { return now.Sub(start) < 24*time.Hour }
	oldStart, _ := from.quota.bounds(now)
	start, _ := to.bounds(now)
	isFresh = to.period == "month" && from.quota.period != shortPeriod && from.quota.day != to.day &&
		isRecent(start) && !isRecent(oldStart) && !isRecent(c.monthBegan)
	if isFresh {
		c.monthBegan = start
	} else if from.quota.period == "month" && isRecent(oldStart) {
		c.monthBegan = oldStart
	}
	return isFresh
}

// changeRate carries over at most the new burst. A bucket that had more stays, and returns with its rate.
func (c *ledgerCustomer) changeRate(to ledgerRate, now time.Time, isEdit bool) {
	from, old := c.rate, c.bucket
	if c.rate = to; from == to || isEdit && from.every == to.every {
		return
	}
	var sources []*ledgerBucket
	if from.every != to.every {
		c.bucket, sources = cmp.Or(c.parked[to.every], newLedgerBucket(to.every)), append(sources, old)
		if delete(c.parked, to.every); old.used(now) > to.burst || old.used(now) == 0 { // an empty one keeps its holds
			c.parked[from.every] = old
		}
	}
	uncut := cmp.Or(c.uncut[to.every], newLedgerBucket(to.every))
	isCut := (c.bucket != old || to.burst < from.burst) && c.bucket.used(now) > to.burst
	if isCut {
		uncut.raise(c.bucket, c.bucket.used(now), now)
		c.bucket = newLedgerBucket(to.every)
	}
	if isCut || !isEdit {
		if c.uncut[to.every], sources = uncut, append(sources, uncut); uncut.used(now) <= to.burst {
			delete(c.uncut, to.every)
		}
	}
	if len(sources) > 0 {
		c.bucket.raise(slices.MaxFunc(sources, func(a, b *ledgerBucket) int {
			return cmp.Or(cmp.Compare(a.used(now), b.used(now)), cmp.Compare(a.every, b.every))
		}), to.burst, now)
	}
}

// hasParked reports whether any bucket waits with tokens.
func (c *ledgerCustomer) hasParked(now time.Time) bool {
	return slices.ContainsFunc(c.waitingBuckets(), func(b *ledgerBucket) bool { return b.used(now) > 0 })
}

func (c *ledgerCustomer) waitingBuckets() []*ledgerBucket {
	return slices.AppendSeq(slices.Collect(maps.Values(c.parked)), maps.Values(c.uncut))
}

// settle gives back what a ticket has not cost, wherever its tokens are. It reports whether the count in force had them.
func (c *ledgerCustomer) settle(t *ledgerTicket, cost int64, now time.Time) (isRefunded bool) {
	for _, n := range []*ledgerCount{&c.ledgerCount, &c.waiting} {
		if slices.Contains(n.holds, t) {
			n.used = max(0, n.used-(t.estimate-cost))
		}
	}
	for _, b := range append(c.waitingBuckets(), c.bucket) {
		if h, has := b.holds[t]; has {
			b.take(now, -min(max(0, h.tokens-cost), b.tokensUntil(h.regainedAt, now)))
		}
	}
	return slices.Contains(c.holds, t)
}
