package main

import (
	"context"

	"github.com/cellserver/cellserver/limiter"
)

// This file compiles only with 0.6.0 and later.
func init() {
	var held *limiter.Reservation
	laterVerbs["hold"] = func(l *limiter.Limiter, id string, cost int64, name string) string {
		r := l.Reserve(context.Background(), id, limiter.Policy{Name: "streams"}, limiter.Policy{Name: name, Key: "org", Cost: cost})
		if r.Decision.Allowed {
			held = r
		}
		return describe(r.Decision)
	}
	laterVerbs["release"] = func(_ *limiter.Limiter, _ string, cost int64, _ string) string {
		if err := held.Set(cost); err != nil {
			return err.Error()
		}
		return outcome("settled", held.Settle())
	}
	laterVerbs["charge-once"] = func(l *limiter.Limiter, id string, cost int64, name string) string {
		return describe(l.ChargeOnce(context.Background(), id, limiter.Policy{Name: name}, cost, "invoice"))
	}
}
