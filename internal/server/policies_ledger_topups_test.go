package server

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// The ledger does not decide where a top-up moves. It reads that from CL.USAGE, and holds the server to
// its promises: no more is granted than was sold, and nothing is lost before its end without a warning.

// A ledgerPeriod is one period of a subscription.
type ledgerPeriod struct {
	subscription
	end int64
}

func periodAt(s subscription, at time.Time) ledgerPeriod {
	if s.period == shortPeriod { // a top-up raises each of its windows
		return ledgerPeriod{subscription: s}
	}
	_, end := s.bounds(at)
	return ledgerPeriod{s, end.Unix()}
}

// A ledgerTopUp is the running top-ups of a customer on one limit.
type ledgerTopUp struct {
	sum       int64
	told, end time.Time // told is the end that the last command gave, if any
	home      ledgerPeriod
	offered   int64                  // in home
	drawn     map[ledgerPeriod]int64 // what each period has used beyond its rule
	left      []ledgerPeriod         // the earlier homes
	isActive  bool
	isShort   bool // the manual allows it to offer less than is unspent
}

// offeredUnknown stands for what a top-up offers under an unlimited rule, which CL.USAGE does not show.
const offeredUnknown = -1

type topUpWebhook struct {
	limit string
	sum   int64
	told  time.Time
	of    *ledgerTopUp
}

func (t *ledgerTopUp) runs(now time.Time) bool { return t != nil && now.Before(t.end) }

func (t *ledgerTopUp) raises(s subscription, now time.Time) int64 {
	if t.runs(now) && t.home == periodAt(s, now) {
		return t.offered
	}
	return 0
}

// sellTopUp sends the sum of the running top-ups, mostly with the period's end or a little more.
func (r *ledgerRun) sellTopUp(c *ledgerCustomer) {
	limit := r.prices.limit
	_, s := c.terms(&r.prices, r.now, "")
	t := c.topUps[limit]
	if r.random.IntN(15) == 0 {
		delete(c.topUps, limit)
		c.webhooks = slices.DeleteFunc(c.webhooks, func(w topUpWebhook) bool { return w.limit == limit })
		r.webhook("top-up taken back", c.id, "EXTRA", "tokens", limit, 0)
		return
	}
	_, told := s.bounds(r.now)
	told = told.Add(pickOf(r.random, 0, 0, 14*time.Hour, 40*24*time.Hour))
	hasEnd := s.period == shortPeriod || r.random.IntN(4) > 0
	if !t.runs(r.now) {
		ended := t
		t = &ledgerTopUp{drawn: map[ledgerPeriod]int64{}, isActive: true}
		c.topUps[limit] = t
		if ended != nil && ended.told.After(r.now) && ended.home.period != shortPeriod && s.period != shortPeriod && r.random.IntN(2) == 0 {
			hasEnd = true
			told, t.sum, t.told, t.drawn[ledgerPeriod{}] = ended.told, ended.sum, ended.told, ended.sum
			r.seen["sum with a top-up that has ended"]++
		}
	}
	for !told.Equal(t.told) && slices.ContainsFunc(c.webhooks, func(w topUpWebhook) bool { return w.told.Equal(told) && w.of != t }) {
		told = told.Add(time.Second) // the end of an earlier top-up would make it part of that
	}
	t.sum += 100 + r.random.Int64N(5)*100
	words := []any{c.id, "EXTRA", "tokens", limit, t.sum}
	if t.told = (time.Time{}); hasEnd {
		t.told, words = told, append(words, "EXAT", told.Unix())
	}
	if !t.told.IsZero() && s.period != shortPeriod {
		c.webhooks = append(c.webhooks, topUpWebhook{limit, t.sum, told, t})
	}
	t.isShort = t.isShort || !t.isActive
	t.left, t.home = append(t.left, t.home), periodAt(s, r.now)
	t.end = t.endIn(t.home)
	r.webhook("top-up", words...)
	r.want(`*"state" "active" "warning" *]] "policies" *`, "CL.USAGE", c.id)
}

func (t *ledgerTopUp) endIn(p ledgerPeriod) time.Time {
	end := time.Unix(p.end, 0)
	if p.period == shortPeriod || !t.told.IsZero() && t.told.Before(end) {
		return t.told
	}
	return end
}

// repeatWebhook delivers one of the last top-ups again. That changes nothing, unless it lowers the
// running top-up, which gets a warning until the latest is sent again.
func (r *ledgerRun) repeatWebhook(c *ledgerCustomer) {
	if len(c.webhooks) == 0 {
		return
	}
	w := c.webhooks[len(c.webhooks)-1-r.random.IntN(min(len(c.webhooks), 4))]
	if w.limit != r.prices.limit {
		return
	}
	t, before := c.topUps[w.limit], r.want("*", "CL.USAGE", c.id).String()
	send := func(kind string, sum int64) {
		r.webhook(kind, c.id, "EXTRA", "tokens", w.limit, sum, "EXAT", w.told.Unix())
	}
	switch {
	case t.runs(r.now) && t.isActive && w.told.Equal(t.told) && w.sum < t.sum:
		if send("webhook out of order", w.sum); t.offered > 0 {
			r.want("*has lowered the top-up*", "CL.USAGE", c.id)
		}
		send("latest webhook again", t.sum)
		return
	case !r.now.Before(w.told):
		send("webhook after its end", w.sum)
	case !t.runs(r.now):
		send("webhook after its period", w.sum)
	default:
		send("webhook twice", w.sum)
	}
	r.want(before, "CL.USAGE", c.id)
}

// wander takes a monthly top-up to another billing day and back, twice, since chance seldom does. It is
// spent and raised on the way, and a late webhook may lower it for a move.
func (r *ledgerRun) wander(c *ledgerCustomer) {
	for _, day := range []int{20, max(c.day, 1), 20, max(c.day, 1)} {
		t := c.topUps[r.prices.limit]
		if !t.runs(r.now) || !t.isActive || t.home.period != "month" {
			return
		}
		isLowered := !t.told.IsZero() && r.random.IntN(3) == 0
		if isLowered {
			r.want("OK", "CL.ASSIGN", c.id, "EXTRA", "tokens", r.prices.limit, 1, "EXAT", t.told.Unix())
		}
		c.day = day
		r.webhook("billing day", c.id, "CYCLE", strings.TrimSuffix(fmt.Sprint(day, "@", c.zone), "@"))
		r.noteChanges(true)
		if isLowered {
			r.want("OK", "CL.ASSIGN", c.id, "EXTRA", "tokens", r.prices.limit, t.sum, "EXAT", t.told.Unix())
		}
		r.audit(c)
		pickOf(r.random, r.spend, r.spend, r.sellTopUp)(c)
		r.audit(c)
	}
}

func usageField(reply respclient.Reply, name string) respclient.Reply {
	for pair := range slices.Chunk(reply.Elements, 2) {
		if pair[0].Text == name {
			return pair[1]
		}
	}
	return respclient.Reply{}
}

func usageNumber(reply respclient.Reply, name string) int64 {
	n, _ := strconv.ParseInt(usageField(reply, name).Text, 10, 64)
	return n
}

// auditMove checks that a top-up has followed a lasting change to a period that is no shorter, and that
// it waits for its own period if that comes back after a trial.
func (r *ledgerRun) auditMove(c *ledgerCustomer) {
	t := c.topUps[r.prices.limit]
	if !t.runs(r.now) || !t.isActive || t.home.period == shortPeriod {
		return
	}
	length := func(s subscription) int { return slices.Index(ledgerPeriods, s.period) }
	isDue := length(c.last) >= length(t.home.subscription)
	if _, later := c.terms(&r.prices, c.trialEnd, ""); r.now.Before(c.trialEnd) && c.trialEnd.Before(t.end) && later == t.home.subscription {
		isDue = c.last == later
	}
	mayReturn := slices.Contains(t.left, periodAt(c.last, r.now))
	if r.audit(c); t.isActive != isDue && !(t.isActive && mayReturn) {
		r.fail(c.id, "the top-up %+v is in the wrong state under %+v", t, c.last)
	}
}

func (r *ledgerRun) auditTopUp(c *ledgerCustomer, usage respclient.Reply) {
	t := c.topUps[r.prices.limit]
	need := func(holds bool, promise string) {
		r.t.Helper()
		if !holds {
			r.fail(c.id, "%s\nthe ledger has %+v\nthe server has %s", promise, t, usage)
		}
	}
	var a respclient.Reply
	for _, each := range usageField(usage, "assignments").Elements {
		if usageField(each, "kind").Text == "extra" && usageField(each, "limit").Text == r.prices.limit {
			a = each
		}
	}
	if need(t.runs(r.now) == (a.Elements != nil), "a top-up lasts until its end"); !t.runs(r.now) {
		return
	}
	rule, s := c.terms(&r.prices, r.now, "")
	period, end, warns := periodAt(s, r.now), time.Unix(usageNumber(a, "ends_at"), 0), !usageField(a, "warning").IsNull()
	offered := usageNumber(usageField(usageField(usage, "policies").Elements[0], "limits").Elements[0], "extra")
	need(usageNumber(a, "value") == t.sum, "the value is the sum that was sold")
	if t.isActive = usageField(a, "state").Text == "active"; !t.isActive {
		r.seen["top-up suspended"]++
		need(period != t.home && offered == 0 && end.Equal(t.end), "a suspended top-up waits for its own period")
		need(warns || rule.count == ledgerUnlimited, "a suspended top-up has a warning")
		return
	}
	need(end.Equal(t.endIn(period)), "a top-up ends with its period, or sooner if it was told so")
	need(warns || !end.Before(t.end), "an earlier end has a warning")
	if period != t.home {
		t.left = append(t.left, t.home)
	}
	unspent := t.sum
	for other, tokens := range t.drawn {
		if other != period {
			unspent -= tokens
		}
	}
	if rule.count == ledgerUnlimited {
		t.home, t.end, t.offered = period, end, offeredUnknown
		delete(t.drawn, period)
		return
	}
	need(offered <= unspent, "a top-up is granted at most once")
	need(offered == unspent || t.isShort || len(t.drawn) > 2, "what is unspent moves on")
	need(warns || offered == t.sum, "a smaller top-up has a warning")
	if period != t.home && offered < t.sum {
		r.seen["top-up moved in part"]++
	} else if t.drawn[period] > 0 && period != t.home {
		r.seen["top-up moved back"]++
	}
	t.home, t.end, t.offered = period, end, offered
	if delete(t.drawn, period); s.period != shortPeriod {
		if tokens := min(offered, c.spent(s, r.now)-rule.count); tokens > 0 {
			t.drawn[period] = tokens
		}
	}
}
