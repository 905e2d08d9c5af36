package outbox

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/store"
)

// maxRepeatable is how many settlements and releases may wait. An outage adds only those of the
// requests that were in flight when it began, and charges with an ID.
const maxRepeatable = 10_000

var (
	errFull    = errors.New("too many keys have charges that wait for the store")
	errTooMany = errors.New("too many settlements wait for the store")
)

// Config configures an Outbox. All fields are required.
type Config struct {
	Client *store.Client

	// Wait returns the reply to a call that was started, which must have so many integers.
	Wait func(ctx context.Context, call *store.Call, deadline time.Duration, integers int) ([]int64, error)

	Epoch    time.Time       // all instants count from it
	Lifetime context.Context // bounds every wait
	Timeout  time.Duration   // for commands that no request is waiting for
	MaxBytes int             // for kept charges

	// Dropped is told of tokens that are given up, and Refunded of each refund to a rule's key.
	// Neither is called under a lock.
	Dropped  func(name string, tokens int64, cause error)
	Refunded func(Charge)
}

// A Reader is given the store's reply. It must not keep the call.
type Reader func(call *store.Call, integers []int64)

// IgnoreReply is the Reader of those who need none.
func IgnoreReply(*store.Call, []int64) {}

// A debt is one thing that waits for the store: a *sum, a *Settlement or a *release. The first four
// methods are called under the Outbox's lock.
type debt interface {
	id() id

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

	mu         sync.Mutex
	draining   bool  // late takes no more goroutines
	closed     error // why nothing more is kept
	kept       map[id]debt
	bytes      int // of the sums in kept
	repeatable int // the number of the others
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

// keep has a debt sent when the store is back.
func (o *Outbox) keep(d debt) {
	o.mu.Lock()
	var report func()
	if earlier := o.kept[d.id()]; earlier != nil { // tokens that have expired must not join fresh ones
		report, _ = o.pruneLocked(earlier)
	}
	err := o.addLocked(d)
	o.mu.Unlock()
	if report != nil {
		report()
	}
	if err != nil {
		d.drop(o, err)
	}
}

func (o *Outbox) addLocked(d debt) error {
	added, isSum := d.(*sum)
	switch earlier := o.kept[d.id()]; {
	case o.closed != nil:
		return o.closed
	case earlier != nil && isSum:
		total, parts := earlier.(*sum), maxParts
		if o.bytes+partBytes*len(added.parts) > o.config.MaxBytes {
			parts = len(total.parts)
		}
		o.countLocked(total, -1)
		total.add(added, parts, o.now())
		o.countLocked(total, 1)
	case earlier != nil: // the store would take only the first
	case isSum && o.bytes+added.bytes() > o.config.MaxBytes:
		return errFull
	case !isSum && o.repeatable == maxRepeatable:
		return errTooMany
	default:
		if o.kept == nil {
			o.kept = map[id]debt{}
		}
		o.kept[d.id()] = d
		o.countLocked(d, 1)
	}
	return nil
}

func (o *Outbox) countLocked(d debt, sign int) {
	if s, isSum := d.(*sum); isSum {
		o.bytes += sign * s.bytes()
	} else {
		o.repeatable += sign
	}
}

func (o *Outbox) removeLocked(d debt) {
	delete(o.kept, d.id())
	o.countLocked(d, -1)
	if len(o.kept) == 0 {
		o.kept = nil // a map keeps its size
	}
}

func (o *Outbox) pruneLocked(d debt) (report func(), remains bool) {
	o.countLocked(d, -1)
	report, remains = d.prune(o)
	o.countLocked(d, 1)
	if !remains {
		o.removeLocked(d)
	}
	return report, remains
}

// Forget removes the kept charges that match, and does not report them as dropped.
func (o *Outbox) Forget(match func(*Charge) bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, d := range o.kept {
		if !d.forget(match) {
			o.removeLocked(d)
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
	kept := o.kept
	o.closed, o.kept, o.bytes, o.repeatable = cause, nil, 0, 0
	o.mu.Unlock()
	for _, d := range kept {
		d.drop(o, cause)
	}
}
