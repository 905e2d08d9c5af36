// Package limiter rate-limits calls through cellserver, and keeps deciding when the server does not.
//
//	l, err := limiter.New(limiter.Config{URL: "redis://127.0.0.1:6379"})
//	if err != nil {
//		return err
//	}
//	defer l.Close()
//
//	d := l.Allow(ctx, limiter.Limit{Name: "login", Key: user, Count: 5, Period: time.Hour})
//	if !d.Allowed {
//		// Refuse the call; it can pass after d.RetryAfter.
//	}
//
// [Limiter.Allow] always returns a decision. If the store has not answered within
// [Config.Timeout], each limit's [FailureMode] decides, and a circuit breaker for each master then
// spares later calls the wait. Without a URL, the server's own engine decides in process.
//
// A limit counts by one of several algorithms, which mix in one call; see [Algorithm].
// [Limiter.Acquire] also limits the calls in flight, and [Limiter.Wait] queues calls instead of
// refusing them.
//
// [Limiter.Check] names a policy in place of numbers, so that the server's plans, overrides and bans
// apply. [Limiter.Decide] mixes limits and policies, each for a caller of its own, and
// [Limiter.Reserve] does so for a cost that is known only when the call ends. [Limiter.ChargeOnce]
// takes a cost that may be reported twice. [Limiter.Close] settles what is still open.
//
// Concurrent calls share pipelines on one connection to each master. A charge never counts twice. When
// the store refuses a Limit, the Limiter repeats that refusal for up to a second without asking again.
// [Limit.Lease] and [Limit.Split] take load off a single busy key.
//
// Packages httplimit and grpclimit turn decisions into responses, and promlimit into metrics.
// In the repository, docs/reference/outages.md says what happens while the store is down, and
// docs/reference/go-library.md says how many extra calls each mechanism can admit.
package limiter
