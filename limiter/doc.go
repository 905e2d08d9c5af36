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
// Packages httplimit and grpclimit turn decisions into responses, and promlimit into metrics.
package limiter
