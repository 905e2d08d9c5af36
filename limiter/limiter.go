package limiter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/storeconn"
	"github.com/cellserver/cellserver/limiter/internal/denycache"
	"github.com/cellserver/cellserver/limiter/internal/lastanswer"
	"github.com/cellserver/cellserver/limiter/internal/lease"
	"github.com/cellserver/cellserver/limiter/internal/local"
	"github.com/cellserver/cellserver/limiter/internal/outbox"
	"github.com/cellserver/cellserver/limiter/internal/placeline"
	"github.com/cellserver/cellserver/limiter/internal/policymemory"
	"github.com/cellserver/cellserver/limiter/internal/store"
	"github.com/cellserver/cellserver/limiter/internal/testwatch"
	"github.com/cellserver/cellserver/limiter/internal/turns"
	"github.com/cellserver/cellserver/limiter/internal/undecided"
	"github.com/cellserver/cellserver/limiter/internal/waitline"
)

var (
	// ErrClosed is the error of calls on a Limiter that was closed.
	ErrClosed = errors.New("limiter: closed")

	// ErrUnsupported is wrapped by the error of a call for which the store lacks a command or an
	// algorithm. Redis with redis-cell decides on one GCRA limit at a time, without Lease, Settle,
	// Debit or Credit.
	ErrUnsupported = store.ErrUnsupported

	// ErrLogin is wrapped by [Limiter.LoginError], and by the error of the calls that are made meanwhile, if the store
	// has rejected the user, the password or the database.
	ErrLogin = store.ErrLogin
)

// sweepInterval is how often keys whose limits are full again are freed from the local table.
const sweepInterval = time.Second

// A Limiter decides whether calls may go ahead. It is safe for concurrent use, and a program needs
// only one: the more calls share it, the deeper its pipelines.
type Limiter struct {
	config        Config
	closedTimeout time.Duration // replaces Timeout for calls that fail closed
	leastTimeout  time.Duration // that a call gets, however soon its context ends

	epoch    time.Time // instants are durations since then, by the monotonic clock
	seed     maphash.Seed
	requests sync.Pool // of *request
	local    *local.Table
	log      *logger
	recounts recountWatch

	reservations   reservationTable
	lines          waitline.Lines
	queues         turns.Queues
	placeLines     placeline.Lines
	chargeIDs      outbox.IDs
	permits        permitTable
	permitObserver PermitObserver // the Observer, if it is one

	// These are nil without a URL.
	remote  *remote
	outbox  *outbox.Outbox
	denied  *denycache.Cache // also if disabled
	leases  *lease.Table
	answers *lastanswer.Table[lastanswer.Answer]
	turns   *[1024]atomic.Uint32 // of split limits, by the hash of their key

	policyMemory func() *policyMemory // made at its first use

	closeOnce  sync.Once
	closed     atomic.Bool
	stop       chan struct{}
	background sync.WaitGroup
}

// New returns a Limiter, which must be closed after use. It blocks until it has connected, for at
// most a second or ConnectTimeout. Only a faulty Config is an error: if the store is down, the Limiter
// starts with its failure modes and connects when it can. For a wrong password, see [Limiter.LoginError].
func New(config Config) (*Limiter, error) { return newLimiter(config, nil) }

// newLimiter is New with a replacement for the network, for tests.
func newLimiter(config Config, dial func(addr string) (net.Conn, error)) (*Limiter, error) {
	closedTimeout := cmp.Or(config.Timeout, defaultClosedTimeout)
	leastTimeout := cmp.Or(config.Timeout, defaultLeastTimeout)
	startTimeout := cmp.Or(config.ConnectTimeout, defaultConnectTimeout)
	config.setDefaults()
	err := config.validate()
	if err != nil {
		return nil, err
	}
	var target storeconn.Target
	if config.URL == "" {
		config.LocalShare = 1 // nobody else has a share
	} else if target, err = storeconn.ParseURL(config.URL); err != nil {
		return nil, fmt.Errorf("limiter: URL: %w", err)
	}
	var watch *testwatch.Watch
	if len(target.Addrs) > 0 {
		watch = testwatch.At(target.Addrs[0])
	}
	if watch != nil { // a busy machine must not fail a test
		config.Timeout, config.PolicyTimeout, config.ConnectTimeout = time.Minute, time.Minute, time.Minute
		closedTimeout, leastTimeout, startTimeout = time.Minute, time.Minute, time.Minute
		config.DisableDenyCache = true
	}
	tableBytes := config.MaxLocalBytes
	if config.URL != "" {
		tableBytes -= config.answerBytes() + config.outboxBytes() + config.policyBytes()
	}
	l := &Limiter{
		config:        config,
		closedTimeout: closedTimeout,
		leastTimeout:  min(leastTimeout, config.Timeout),
		epoch:         time.Now(),
		seed:          maphash.MakeSeed(),
		local:         local.New(tableBytes),
		log:           newLogger(config.Logger),
		stop:          make(chan struct{}),
	}
	l.log.watch = watch
	l.permitObserver, _ = config.Observer.(PermitObserver)
	if config.URL != "" {
		l.answers = lastanswer.New[lastanswer.Answer](config.answerBytes())
		l.policyMemory = sync.OnceValue(func() *policyMemory { return policymemory.New[policyRules](config.policyBytes()) })
		if !config.DisableDenyCache {
			l.denied = new(denycache.Cache)
		}
		l.leases = lease.NewTable(l.now, l.leastTimeout/2)
		l.turns = new([1024]atomic.Uint32)
		l.remote = &remote{epoch: l.epoch, log: l.log}
		l.remote.rejected.Changed = func(name string, cause error) { l.healthChanged("policy "+name, cause) }
		l.remote.failedCalls.Changed = func(cause error) { l.healthChanged("some calls", cause) }
		l.remote.mistakes.Found = func(name undecided.Name, cause error) { l.log.mistake(name.Text, misconfigured(cause)) }
		l.remote.client = store.Open(store.Options{
			Target:          target,
			TLSConfig:       config.TLS,
			Timeout:         config.Timeout,
			LeastTimeout:    l.leastTimeout,
			LongTimeout:     max(closedTimeout, config.PolicyTimeout),
			StartTimeout:    startTimeout,
			ConnectTimeout:  config.ConnectTimeout,
			DeadTimeout:     3 * l.longTimeout(),
			MaxPending:      config.MaxPending,
			OnHealth:        l.masterChanged,
			OnLoginRejected: l.log.loginRejected,
			Dial:            dial,
		})
		l.remote.lifetime, l.remote.abort = context.WithCancel(context.Background())
		l.outbox = l.newOutbox()
		l.background.Go(func() { l.every(outbox.FlushInterval, l.outbox.Flush) })
	} else {
		l.log.withoutURL()
	}
	l.background.Go(func() { l.every(sweepInterval, l.sweep) })
	return l, nil
}

// LoginError returns why the Limiter cannot log in, unless a login has ever worked: the store rejects the URL's user,
// password or database, TLS does not match, or something else answers at the URL. Such a mistake is no outage, so
// the Limiter refuses all calls that do not fail open. Call LoginError after New to stop a program that could only refuse.
func (l *Limiter) LoginError() error {
	if l.remote == nil {
		return nil
	}
	return l.remote.client.LoginError()
}

func (l *Limiter) sweep() {
	if l.remote != nil {
		l.remote.sweepHealth(l.now())
	}
	l.local.Sweep(l.unixNanos(l.now()))
	if n := l.reservations.settleLost(); n > 0 {
		l.log.lostReservations(n)
	}
}

// Allow takes each limit's Cost from all of the limits, or from none if one refuses. There may be
// up to 64, each with a name or key of its own.
//
// It gives the store [Config.Timeout] to answer, and then decides by each limit's failure mode.
// The store may still charge a call that timed out, once. What a failure mode allows under a limit of over
// an hour is charged when the store is back. If the connection breaks, the call is sent once more, and so may
// count twice after a crash. A call with an invalid limit, or whose context ends before the store has
// answered, is refused.
//
// In a cluster, limits with different Keys, and limits with Split, are checked one after the other, each
// with the whole timeout. The first refusal stops the rest, and the earlier ones are refunded. A
// concurrent call may miss those tokens, so list the narrowest caller first.
func (l *Limiter) Allow(ctx context.Context, limits ...Limit) Decision {
	start := l.now()
	r := l.newRequest(start, len(limits))
	defer r.release()
	r.run(ctx, limits)
	l.observe(ctx, r.Decision, l.since(start))
	return r.Decision
}

func (l *Limiter) observe(ctx context.Context, d Decision, elapsed time.Duration) {
	if l.remote != nil {
		if l.remote.noteDecided(&d); d.Err != nil {
			l.remote.noteFailure(&d)
		}
	}
	if o := l.config.Observer; o != nil {
		o.ObserveDecision(ctx, d, elapsed)
	}
}

// since returns the time since start. Only an Observer needs it, so it is 0 without one.
func (l *Limiter) since(start time.Duration) time.Duration {
	if l.config.Observer == nil {
		return 0
	}
	return l.now() - start
}

func (l *Limiter) now() time.Duration { return time.Since(l.epoch) }

// unixNanos converts an instant for the local table. Like the server, the Limiter reads the wall
// clock once, so that a step of that clock neither frees nor locks out anyone.
func (l *Limiter) unixNanos(instant time.Duration) int64 { return l.epoch.UnixNano() + int64(instant) }

// longTimeout is for commands that no request is waiting for.
func (l *Limiter) longTimeout() time.Duration {
	return max(l.config.PolicyTimeout, l.config.ConnectTimeout)
}

// timeoutWithin shortens a timeout to half of the time until the deadline of ctx, since a call whose
// context ends is refused, whatever its failure mode.
func (l *Limiter) timeoutWithin(ctx context.Context, timeout time.Duration) time.Duration {
	return max(l.leastTimeout, min(timeout, longestWait(ctx)/2))
}

// every calls work at an interval, until the Limiter is closed.
func (l *Limiter) every(interval time.Duration, work func()) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			work()
		case <-l.stop:
			return
		}
	}
}
