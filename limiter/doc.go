// Package limiter rate-limits calls through cellserver, and keeps deciding when the server does not.
//
//	l, err := limiter.New(limiter.Config{URL: "redis://127.0.0.1:6379"})
//	if err != nil {
//		return err
//	}
//	defer l.Close()
//
//	d := l.Decide(ctx, user, limiter.Limit{Name: "login", Count: 5, Period: time.Hour})
//	if !d.Allowed {
//		// Refuse the call; it can pass after d.RetryAfter.
//	}
//
// A [Limit] has its numbers in your code. A [Policy] names limits that the server keeps, so that its
// plans, overrides and bans apply. Four calls cover most programs:
//
//   - [Limiter.Decide] allows or refuses a call whose cost is known.
//   - [Limiter.Reserve] is for a call whose cost is known only at its end, or that holds a place.
//   - [Limiter.Wait] sleeps until a call may go ahead.
//   - [Limiter.ChargeOnce] books a cost or a refund that belongs to no call.
//
// Packages httplimit and grpclimit make these calls for a server, and promlimit has metrics.
//
// # Outages
//
// Every call returns a decision. If the store does not answer in time, each limit's [FailureMode]
// decides, and costs are sent when the store is back. Without a URL, the server's own engine decides in
// process, which suits tests. In the repository, docs/how-to/outages.md has the rules.
//
// # Other calls
//
// Allow and Check are Decide for only limits or only policies, and take a little less CPU time. Acquire
// is Reserve for places without a cost to settle. Charge, ChargeAgo, Debit and Credit are for a cost
// that has no ID, and can lose it if a reply is lost. Reserve replaces [Limiter.Settle].
package limiter
