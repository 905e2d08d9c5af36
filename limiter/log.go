package limiter

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/testwatch"
)

const (
	// repeatInterval is how often a fault that recurs with every call is logged.
	repeatInterval = time.Minute

	// maxQueuedRecords wait for a handler that is stalled. Further ones are dropped.
	maxQueuedRecords = 64

	// logCloseTimeout is how long Close waits for such a handler.
	logCloseTimeout = time.Second
)

// A logger writes the few records that a Limiter has. It does so from a goroutine of its own, so
// that a log which nobody reads holds up no decision.
type logger struct {
	watch *testwatch.Watch // gets every fault, however often; nil outside tests

	handler       slog.Handler
	queue         chan slog.Record
	stop, stopped chan struct{}

	nextInvalid, nextRejected, nextNoRoom, nextDropped, nextPlaceLost, nextProxy atomic.Int64 // instants before which these are not logged again

	toldOfTriples, toldOfLost, toldOfSchedule atomic.Bool
}

func newLogger(to *slog.Logger) *logger {
	l := &logger{
		handler: to.Handler(), queue: make(chan slog.Record, maxQueuedRecords),
		stop: make(chan struct{}), stopped: make(chan struct{}),
	}
	go l.write()
	return l
}

func (l *logger) write() {
	defer close(l.stopped)
	for {
		select {
		case record := <-l.queue:
			_ = l.handler.Handle(context.Background(), record) // as slog.Logger does
		case <-l.stop:
			if len(l.queue) == 0 {
				return
			}
		}
	}
}

// close returns when the queue is written.
func (l *logger) close() {
	close(l.stop)
	select {
	case <-l.stopped:
	case <-time.After(logCloseTimeout):
	}
}

func (l *logger) log(level slog.Level, message string, args ...any) {
	if !l.handler.Enabled(context.Background(), level) {
		return
	}
	record := slog.NewRecord(time.Now(), level, message, 0)
	record.Add(args...)
	select {
	case <-l.stopped: // as for tokens that come after Close
		_ = l.handler.Handle(context.Background(), record)
		return
	default:
	}
	select {
	case l.queue <- record:
	default:
	}
}

func (l *logger) health(addr string, cause error) {
	if cause != nil {
		l.log(slog.LevelWarn, "limiter: entering degraded mode", "store", addr, "error", cause)
	} else {
		l.log(slog.LevelInfo, "limiter: leaving degraded mode", "store", addr)
	}
}

func (l *logger) withoutURL() {
	l.log(slog.LevelWarn, "limiter: the URL is empty, so this process counts on its own and shares no limit with others")
}

func (l *logger) loginRejected(cause error) {
	l.log(slog.LevelError, "limiter: refusing all calls that do not fail open, until the login works", "error", cause)
}

func (l *logger) mistake(name string, err error) {
	l.log(slog.LevelError, "limiter: refusing the calls of a limit that has never worked, unless it fails open", "limit", name, "error", err)
}

func (l *logger) unlistedProxy(now time.Duration, err error) {
	l.watch.Fault(err)
	if due(&l.nextProxy, now) {
		l.log(slog.LevelError, "limiter: refusing the requests of an unlisted proxy, unless their limits fail open", "error", err)
	}
}

func (l *logger) invalid(now time.Duration, err error) {
	l.watch.Fault(err)
	if due(&l.nextInvalid, now) {
		l.log(slog.LevelError, "limiter: refusing calls with an invalid limit", "error", err)
	}
}

func (l *logger) rejected(now time.Duration, err error) {
	l.watch.Fault(err)
	if due(&l.nextRejected, now) {
		l.log(slog.LevelError, "limiter: the store rejects a command", "error", err)
	}
}

func (l *logger) noRoom(now time.Duration, err error) {
	l.watch.Fault(err)
	if due(&l.nextNoRoom, now) {
		l.log(slog.LevelError, "limiter: the store is full, so failure modes decide the calls that need more of its memory", "error", err)
	}
}

func (l *logger) dropped(now time.Duration, name string, tokens int64, cause error) {
	l.watch.Fault(cause)
	if due(&l.nextDropped, now) {
		l.log(slog.LevelWarn, "limiter: dropping a charge", "limit", name, "tokens", tokens, "error", cause)
	}
}

func (l *logger) placeLost(now time.Duration, name string) {
	if due(&l.nextPlaceLost, now) {
		l.log(slog.LevelWarn, "limiter: a request goes on without its place, which could not be renewed", "limit", name)
	}
}

func (l *logger) lostReservations(n int) {
	if !l.toldOfLost.Swap(true) {
		l.log(slog.LevelWarn, "limiter: settling reservations that the program has lost; defer their Settle", "count", n)
	}
}

func (l *logger) lacksTriples(err error) {
	if !l.toldOfTriples.Swap(true) {
		l.log(slog.LevelWarn, "limiter: using plain checks and charges, since the store lacks "+
			"CL.MCHECK, CL.RESERVE or CL.SETTLE, or the ACL user may not run them", "error", err)
	}
}

func (l *logger) lacksSchedule(err error) {
	if !l.toldOfSchedule.Swap(true) {
		l.log(slog.LevelWarn, "limiter: waiting calls keep their order only within this process, since the store "+
			"lacks CL.PSCHEDULE, or the ACL user may not run it", "error", err)
	}
}

func (l *logger) recounted(name string) {
	l.log(slog.LevelWarn, "limiter: two limits with different counts share a counter; "+
		"unless a caller's count has changed, give each its own name", "limit", name)
}

func due(next *atomic.Int64, now time.Duration) bool {
	at := next.Load()
	return int64(now) >= at && next.CompareAndSwap(at, int64(now+repeatInterval))
}
