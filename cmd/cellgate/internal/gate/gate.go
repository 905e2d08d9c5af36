package gate

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/metrics"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/limiter"
)

// ErrNoRules is the error of requests that come before the first rules.
var ErrNoRules = errors.New("no rules are loaded yet")

// Config configures a Gate.
type Config struct {
	Limiter  *limiter.Limiter
	Metrics  *metrics.Metrics
	Log      *slog.Logger
	Refusals *RefusalLog // optional
	Options
}

// A Gate applies rules to requests. It is safe for concurrent use.
type Gate struct {
	config Config
	rules  atomic.Pointer[rules.Set]
	logged logged
}

// New returns a Gate without rules.
func New(config Config) *Gate { return &Gate{config: config} }

// SetRules replaces the rules. The counts stay.
func (g *Gate) SetRules(set *rules.Set) { g.rules.Store(set) }

// Rules returns the rules that apply, or nil before the first.
func (g *Gate) Rules() *rules.Set { return g.rules.Load() }

// Decide charges a request and says whether it may pass. An error means that nothing was charged:
// it is ErrNoRules, or says what is wrong with the request. A failure of the store is no error.
//
// It takes no context. The store's timeout bounds it, and a proxy that stops waiting lets the
// request pass, which must then count.
func (g *Gate) Decide(req *Request) (Result, error) {
	return g.DecideCheck(&CheckRequest{Request: *req})
}

// DecideCheck is Decide for a CheckRequest.
func (g *Gate) DecideCheck(check *CheckRequest) (Result, error) {
	result, err := g.plan(check)
	if err != nil {
		return Result{}, err
	}
	g.apply(check, &result)
	m := g.config.Metrics
	if result.Verdict = result.verdict(); result.Verdict != Allowed && g.config.Refusals != nil {
		g.config.Refusals.add(&result)
	}
	if result.Verdict != Allowed && g.config.Shadow {
		result.Verdict = Allowed
		m.Shadowed.Inc()
	}
	m.Decision(result.source(), result.Verdict != Allowed)
	return result, nil
}

// plan returns a Result in which nothing is counted yet.
func (g *Gate) plan(check *CheckRequest) (Result, error) {
	set, m := g.Rules(), g.config.Metrics
	if set == nil {
		m.BadRequests.Inc()
		return Result{}, ErrNoRules
	}
	statuses, err := check.Plan(set, g.config.Options)
	if err != nil {
		m.BadRequests.Inc()
		return Result{}, err
	}
	if set.Domain(check.Domain) == nil {
		g.Report(metrics.UnknownDomain, check.Domain)
	}
	return Result{Statuses: statuses, shadow: g.config.Shadow}, nil
}

// apply charges what was planned, and counts the hits in the metrics.
func (g *Gate) apply(check *CheckRequest, r *Result) {
	isUnlisted := check.countsByProxy(r.Statuses)
	if isUnlisted {
		markUnlisted(r.Statuses, check.UnlistedProxy)
	}
	r.failure = g.charge(r, check.Deadline)
	if r.failure != nil && !isUnlisted {
		g.config.Metrics.StoreErrors.Inc()
	}
	r.keepTightest(check.Possible)
	r.setWindowEnds(time.Now())
	g.count(&check.Request, r)
}

// charge takes the steps that the package's documentation lists. It returns the store's failure, if any.
func (g *Gate) charge(r *Result, deadline time.Time) error {
	var (
		byCharge   [Credit + 1]batch
		apart      []batch
		quotaFirst bool
	)
	// Without a rule in quota mode, shadow rules are charged last, when nothing can refuse any more.
	hasQuota := slices.ContainsFunc(r.Statuses, func(s Status) bool { return s.Quota })
	l, ordinary := g.config.Limiter, &byCharge[Take]
	ctx := &proxyContext{context.Background(), deadline}
	for i := range byCharge {
		byCharge[i].ctx = ctx
	}
	for i := range r.Statuses {
		switch s := &r.Statuses[i]; {
		case len(s.Uses) == 0 && s.Call == nil:
		case s.Charge == Take && (s.Shadow || s.Quota):
			quotaFirst = quotaFirst || s.Quota && len(ordinary.statuses) == 0
			ordinary.undoable = ordinary.undoable || s.Quota && !quotaFirst
			apart = append(apart, batch{ctx: ctx, undoable: hasQuota})
			apart[len(apart)-1].add(s)
		default:
			byCharge[s.Charge].add(s)
		}
	}
	byCharge[Credit].transfer(l, Credit)
	byCharge[Debit].transfer(l, Debit)
	if quotaFirst {
		takeEach(l, apart, r.verdict() != Allowed)
	}
	ordinary.take(l, r.verdict() != Allowed)
	if len(apart) > 0 && !quotaFirst {
		takeEach(l, apart, r.verdict() != Allowed)
	}
	if len(apart) > 0 && r.verdict() != Allowed {
		ordinary.giveBack()
		for i := range apart {
			apart[i].giveBack()
		}
	}
	var err error
	if len(apart) > 0 && r.verdict() == Allowed {
		err = countBeyondLimits(ctx, l, apart)
	}
	for i := range byCharge {
		g.reportUnknownPolicies(&byCharge[i])
		err = graver(err, byCharge[i].err)
	}
	for i := range apart {
		err = graver(err, apart[i].err)
	}
	return err
}

// graver returns the first of two failures, unless the second is a mistake in the setup.
func graver(first, second error) error {
	if errors.Is(second, limiter.ErrMisconfigured) {
		return second
	}
	return cmp.Or(first, second)
}

// LacksPermission reports whether an error of the Limiter says that the store's user may not make the call.
func LacksPermission(err error) bool { return err != nil && strings.Contains(err.Error(), "NOPERM") }

// takeEach charges batches at the same time, so that they share a round trip and a timeout. Those
// of equal descriptors go in the order of the request.
func takeEach(l *limiter.Limiter, batches []batch, refused bool) {
	byKey := map[string][]*batch{}
	for i := range batches {
		key := batches[i].statuses[0].Uses[0].Key
		byKey[key] = append(byKey[key], &batches[i])
	}
	var all sync.WaitGroup
	for _, equal := range byKey {
		all.Go(func() {
			for _, b := range equal {
				b.take(l, refused)
			}
		})
	}
	all.Wait()
}

// countBeyondLimits charges the fixed windows of the shadow rules that would have refused a request, so
// that they count all that passed, as those of a policy do. It leaves out a window with a lease, whose
// purpose is to spare the store a call for each request.
func countBeyondLimits(ctx context.Context, l *limiter.Limiter, apart []batch) (err error) {
	var over batch
	for i := range apart {
		if b := &apart[i]; b.statuses[0].Shadow && b.statuses[0].Decisive().Over {
			over.statuses = append(over.statuses, b.statuses[0])
		}
	}
	if len(over.statuses) == 0 {
		return nil
	}
	over.merge(false)
	windows := slices.DeleteFunc(over.counters, func(c counter) bool {
		return c.limit.Algorithm != limiter.Window || c.limit.Lease || c.limit.Cost == 0
	})
	for counters := range slices.Chunk(windows, engine.MaxLimits) {
		err = graver(err, l.Debit(ctx, appendLimits(nil, counters, false)...).Err)
	}
	return err
}

func (g *Gate) count(req *Request, r *Result) {
	for i := range r.Statuses {
		s, d := &r.Statuses[i], &req.Descriptors[i]
		u := s.Decisive()
		if u == nil && s.Call != nil && s.Call.allowed { // the caller is exempt, or all limits are in shadow
			u = &Use{Limit: new(rules.Limit), Hits: s.Call.Hits}
		}
		if u == nil || s.Charge == Credit {
			continue
		}
		h := metrics.Hits{Hits: u.Hits, Limit: u.Limit.Burst, Room: u.Room, Over: u.Refuses(), Shadow: s.Shadow}
		if !u.Source.Counted() && !h.Over {
			h.Room = maxHits // unknown, so not near the limit
		}
		switch {
		case d.Override == nil:
			h.Path, h.Name = s.Rule.Path, s.Rule.MetricName(req.Domain, s.Entries)
		case s.Rule != nil:
			h.Path, h.Name = s.Rule.Path, rules.OverrideMetricName(req.Domain, s.Entries)
		default:
			h.Path, h.Name = metrics.WithoutRule(req.Domain), rules.OverrideMetricName(req.Domain, s.Entries)
		}
		g.config.Metrics.Count(h)
	}
}
