package outbox

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/store"
)

// Config configures an Outbox. All fields are required.
type Config struct {
	Client *store.Client

	// Wait returns the reply to a call that was started, which must have so many integers.
	Wait func(ctx context.Context, call *store.Call, deadline time.Duration, integers int) ([]int64, error)

	Epoch    time.Time       // all instants count from it
	Lifetime context.Context // bounds every wait
	Timeout  time.Duration   // for commands that no request is waiting for
	MaxBytes int             // for the kept charges of each of the two queues

	// Dropped is told of tokens that are given up, and Refunded of each refund to a rule's key.
	// Neither is called under a lock.
	Dropped  func(name string, tokens int64, cause error)
	Refunded func(Charge)
}

// A Reader is given the store's reply. It must not keep the call.
type Reader func(call *store.Call, integers []int64)

// IgnoreReply is the Reader of those who need none.
func IgnoreReply(*store.Call, []int64) {}

// A debt is one thing that waits for the store: a *sum, a *Settlement or a *release. The first five
// methods are called under the Outbox's lock.
type debt interface {
	id() id

	// keys returns the stored keys and the callers whose usage it changes.
	keys() []string

	// prune takes off what can no longer be sent, and reports whether anything remains. If there is
	// something to report, it returns a function that does so.
	prune(o *Outbox) (report func(), remains bool)

	// probe returns a command that tries the store, and whose loss would do no harm.
	probe(o *Outbox) *store.Call

	// forget takes off the charges that match, and reports whether anything remains.
	forget(match func(*Charge) bool) (remains bool)

	// send follows a probe that has ended with probeErr. The function that it returns waits for the
	// reply, and keeps or drops the debt after an error.
	send(o *Outbox, probeErr error) (await func(deadline time.Duration) error)

	drop(o *Outbox, cause error)
}

type id struct {
	key    string
	name   string // a policy with its plan, a ticket or the holder of a place
	window int64  // of a sum: the end of the time whose charges it has, in Unix nanoseconds
}

// An Outbox is safe for concurrent use.
type Outbox struct {
	config Config
	late   sync.WaitGroup // of the goroutines that wait for late replies

	hasWaiting atomic.Bool // spares a decision the lock; it is false only if waiting.byKey is empty

	mu       sync.Mutex
	draining bool  // late takes no more goroutines
	closed   error // why nothing more is kept
	waiting  queue // for the store to answer
	refused  queue // for a full store to have room
}

// New returns an empty Outbox. Its owner calls Flush at each FlushInterval.
func New(config Config) *Outbox { return &Outbox{config: config} }

func (o *Outbox) now() time.Duration { return time.Since(o.config.Epoch) }

// Drop reports a charge that the store will not get.
func (o *Outbox) Drop(c Charge, cause error) {
	if c.Tokens != 0 {
		o.config.Dropped(c.Name, c.Tokens, cause)
	}
}

// keep has a debt sent later. cause is the error of the last attempt to send it, if there was one.
func (o *Outbox) keep(d debt, cause error) { o.keepWithin(o.config.MaxBytes, d, cause) }

func (o *Outbox) keepWithin(maxBytes int, d debt, cause error) {
	o.mu.Lock()
	q := &o.waiting
	if store.NoRoom(cause) || o.refused.debts[d.id()] != nil {
		q = &o.refused
	}
	var report func()
	if earlier := q.debts[d.id()]; earlier != nil { // tokens that have expired must not join fresh ones
		report, _ = q.prune(o, earlier)
	}
	err := o.closed
	if err == nil {
		err = q.add(d, maxBytes, o.now())
		o.hasWaiting.Store(len(o.waiting.byKey) > 0)
	}
	o.mu.Unlock()
	if report != nil {
		report()
	}
	if err != nil {
		d.drop(o, err)
	}
}

// isRefused reports whether a debt with this id waits for a full store to have room.
func (o *Outbox) isRefused(which id) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.refused.debts[which] != nil
}

// Forget removes the kept charges that match, and does not report them as dropped.
func (o *Outbox) Forget(match func(*Charge) bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, q := range []*queue{&o.waiting, &o.refused} {
		for _, d := range q.debts {
			if !d.forget(match) {
				q.remove(d)
			}
		}
	}
}

// inBackground runs work, which waits for a reply and may then keep a debt. After Drain it runs at
// once, so that Close can report that debt.
func (o *Outbox) inBackground(work func()) {
	o.mu.Lock()
	draining := o.draining
	if !draining {
		o.late.Go(work)
	}
	o.mu.Unlock()
	if draining {
		work()
	}
}

// Drain returns once no reply is awaited in the background any more.
func (o *Outbox) Drain() {
	o.mu.Lock()
	o.draining = true
	o.mu.Unlock()
	o.late.Wait()
}

// Close drops all that is kept with this cause, and all that would be kept later.
func (o *Outbox) Close(cause error) {
	o.mu.Lock()
	queues := []queue{o.waiting, o.refused}
	o.closed, o.waiting, o.refused = cause, queue{}, queue{}
	o.mu.Unlock()
	for _, q := range queues {
		for _, d := range q.debts {
			d.drop(o, cause)
		}
	}
}
