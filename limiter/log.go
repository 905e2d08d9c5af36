package limiter

import (
	"log/slog"
	"sync/atomic"
	"time"
)

// repeatInterval is how often a fault that recurs with every call is logged.
const repeatInterval = time.Minute

// A logger writes the few records that a Limiter has.
type logger struct {
	*slog.Logger
	nextInvalid, nextRejected atomic.Int64 // instants before which these are not logged again
}

func (l *logger) health(addr string, cause error) {
	if cause != nil {
		l.Warn("limiter: entering degraded mode", "store", addr, "error", cause)
	} else {
		l.Info("limiter: leaving degraded mode", "store", addr)
	}
}

func (l *logger) invalid(now time.Duration, err error) {
	if due(&l.nextInvalid, now) {
		l.Error("limiter: refusing calls with an invalid limit", "error", err)
	}
}

func (l *logger) rejected(now time.Duration, err error) {
	if due(&l.nextRejected, now) {
		l.Error("limiter: the store rejects a command", "error", err)
	}
}

func due(next *atomic.Int64, now time.Duration) bool {
	at := next.Load()
	return int64(now) >= at && next.CompareAndSwap(at, int64(now+repeatInterval))
}
