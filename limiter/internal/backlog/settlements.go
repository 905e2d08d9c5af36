package backlog

import (
	"errors"
	"slices"
	"sync"
	"time"
)

// maxSettlements is how many may wait. An outage adds only those of the requests that were in flight
// when it began, and charges with an ID.
const maxSettlements = 10_000

var (
	errTooMany    = errors.New("too many settlements wait for the store")
	errUnanswered = errors.New("the store has not answered its settlement, and may or may not have it")
	errExpired    = errors.New("its settlement has waited for the store until the ticket ended")
)

// A Settlement says what the request with a ticket has cost in all. Unlike a Charge, it can be sent
// again if its fate is unknown. Instants count from the epoch of the Settlements.
type Settlement struct {
	Ticket  string
	Triples []Triple

	Confirmed bool          // the store has taken the estimates
	HasID     bool          // it is a charge with an ID, and nothing was reserved
	EndedAt   time.Duration // when the request ended
	SendBy    time.Duration // from then on it could count twice
	InDoubt   bool          // it may have arrived
}

// A Triple is the cost of one caller in one limit.
type Triple struct {
	// Charge has the whole cost. Its At is when the estimate was taken, and its SendBy the end of a
	// rule's window then.
	Charge

	Limit    string // the policy or the rule, as the command has it
	Estimate int64

	forgotten bool
}

// MayHaveArrived records a write of unknown fate, after which the store knows a repetition until resendBy.
func (s *Settlement) MayHaveArrived(resendBy time.Duration) {
	s.InDoubt, s.SendBy = true, min(s.SendBy, resendBy)
}

// Difference returns the plain charge that takes the place of a triple in a store without CL.SETTLE.
func (s *Settlement) Difference(t Triple) Charge {
	c := t.Charge
	if s.Confirmed {
		c.Tokens -= t.Estimate
	}
	if c.Tokens >= 0 {
		c.At, c.SendBy = s.EndedAt, 0
	}
	return c
}

// Settlements are those that the store has not answered. They are safe for concurrent use.
type Settlements struct {
	epoch   time.Time
	dropped func(Charge, error)

	mu      sync.Mutex
	closed  error
	waiting map[ticketID]*Settlement
}

// A ticket belongs to its first caller.
type ticketID struct{ ticket, caller string }

func (s *Settlement) id() ticketID { return ticketID{s.Ticket, s.Triples[0].Key} }

// NewSettlements returns Settlements that call dropped, without their lock, for each triple that they
// give up.
func NewSettlements(epoch time.Time, dropped func(c Charge, cause error)) *Settlements {
	return &Settlements{epoch: epoch, dropped: dropped}
}

// Keep adds a settlement, unless one with its ticket waits already. The caller must not use it again.
func (q *Settlements) Keep(s *Settlement) {
	if err := q.add(s); err != nil {
		q.Drop(s, err)
	}
}

func (q *Settlements) add(s *Settlement) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.closed != nil:
		return q.closed
	case q.waiting[s.id()] != nil:
	case len(q.waiting) == maxSettlements:
		return errTooMany
	case q.waiting == nil:
		q.waiting = map[ticketID]*Settlement{s.id(): s}
	default:
		q.waiting[s.id()] = s
	}
	return nil
}

// Drop reports the tokens by which the store may be wrong without a settlement.
func (q *Settlements) Drop(s *Settlement, cause error) {
	for _, t := range s.Triples {
		if s.Confirmed || t.Tokens == 0 {
			t.Tokens -= t.Estimate
		}
		q.dropped(t.Charge, cause)
	}
}

// Peek returns copies of up to n settlements, chosen at random, each with only its first triple. They
// stay where Forget finds them. On its way it drops those that are too late.
func (q *Settlements) Peek(n int) (peeked []Settlement) {
	var late []*Settlement
	q.mu.Lock()
	now := time.Since(q.epoch)
	for id, s := range q.waiting {
		if len(peeked) == n {
			break
		}
		if now < s.SendBy {
			peeked = append(peeked, Settlement{Ticket: s.Ticket, Triples: []Triple{s.Triples[0]}})
		} else {
			delete(q.waiting, id)
			late = append(late, s)
		}
	}
	q.mu.Unlock()
	for _, s := range late {
		if s.InDoubt {
			q.Drop(s, errUnanswered)
		} else {
			q.Drop(s, errExpired)
		}
	}
	return peeked
}

// Take removes and returns a settlement that Peek has returned. It returns nil if that has been forgotten
// since, or is too late now.
func (q *Settlements) Take(peeked *Settlement) *Settlement {
	q.mu.Lock()
	defer q.mu.Unlock()
	s := q.waiting[peeked.id()]
	if s == nil || time.Since(q.epoch) >= s.SendBy {
		return nil
	}
	delete(q.waiting, s.id())
	return s
}

// Forget has the triples that match book nothing. They stay in their settlement while it has others,
// since the first names the ticket's caller.
func (q *Settlements) Forget(match func(*Charge) bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for id, s := range q.waiting {
		for i := range s.Triples {
			if t := &s.Triples[i]; match(&t.Charge) {
				if !s.Confirmed {
					t.Estimate = 0
				}
				t.Tokens, t.forgotten = t.Estimate, true
			}
		}
		if !slices.ContainsFunc(s.Triples, func(t Triple) bool { return !t.forgotten }) {
			delete(q.waiting, id)
		}
	}
}

// Close drops all settlements with this cause, also those that come later.
func (q *Settlements) Close(cause error) {
	q.mu.Lock()
	waiting := q.waiting
	q.closed, q.waiting = cause, nil
	q.mu.Unlock()
	for _, s := range waiting {
		q.Drop(s, cause)
	}
}
