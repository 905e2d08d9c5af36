package outbox

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/account"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

const (
	// ResendTime is how long a settlement is sent again after its first write of unknown fate. The store
	// remembers it for twice as long, so that it still knows a last repetition that stalls.
	ResendTime = time.Minute
	settledTTL = 2 * ResendTime

	// IDResendTime and idTTL take their place for a charge with an ID.
	IDResendTime = 24 * time.Hour
	idTTL        = 3 * 24 * time.Hour

	// ProbeTicket is that of the settlements of 0 which try the store.
	ProbeTicket = "probe"

	// anyRule, with a cost of 0, lets a triple name a caller and change nothing.
	anyRule = "1/1s"
)

var (
	errUnanswered = errors.New("the store has not answered its settlement, and may or may not have it")
	errExpired    = errors.New("the store was not back within a day")
)

// A Settlement says what the request with a ticket has cost in all. Unlike a Charge, it can be sent
// again if its fate is unknown.
type Settlement struct {
	Ticket  string
	Triples []Triple

	Confirmed bool          // the store has taken the estimates
	HasID     bool          // it is a charge with an ID, and nothing was reserved
	EndedAt   time.Duration // when the request ended
	SendBy    time.Duration // from then on it could count twice

	inDoubt bool // it may have arrived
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

func millis(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// WithTriples completes a CL.MCHECK, CL.RESERVE or CL.SETTLE by the Tokens of triples.
func WithTriples(call *store.Call, triples []Triple) *store.Call {
	call.Triples, call.Policy = len(call.Args), true
	for i := range triples {
		t := &triples[i]
		call.Args = append(call.Args, t.Key, t.Limit, strconv.FormatInt(t.Tokens, 10))
	}
	return call
}

// Settle sends a settlement unless the store is known to fail, and passes the reply to read. After an
// error, all that is not booked is kept or is reported as dropped. The caller must not use s again.
func (o *Outbox) Settle(s *Settlement, timeout time.Duration, read Reader) error {
	return s.start(o, store.IfAnswering, read)(o.now() + timeout)
}

// SettleInBackground is Settle for a caller who does not wait.
func (o *Outbox) SettleInBackground(s *Settlement) {
	o.inBackground(func() { _ = o.Settle(s, o.config.Timeout, IgnoreReply) })
}

func (s *Settlement) start(o *Outbox, admission store.Admission, read Reader) (await func(time.Duration) error) {
	ttl, sent := settledTTL, o.now()
	if s.HasID {
		ttl = idTTL
	}
	call := WithTriples(o.config.Client.NewCall("CL.SETTLE", s.Ticket, millis(ttl), millis(sent-s.EndedAt)), s.Triples)
	call.Admission = admission
	call.Start()
	return func(deadline time.Duration) error {
		defer call.Release()
		integers, err := o.wait(o.config.Lifetime, call, deadline)
		for i := range s.Triples {
			if t := &s.Triples[i]; t.Policy == "" && t.Tokens < t.Estimate {
				o.config.Refunded(t.Charge)
			}
		}
		switch {
		case err == nil:
			read(call, integers)
		case errors.Is(err, store.ErrUnsupported) && !s.HasID && !s.inDoubt:
			s.keepAsCharges(o, account.NotTaken) // such a store has rejected a reservation that it did not confirm
		case !call.Written() || !store.Permanent(err):
			if call.Unanswered() && !s.HasID {
				s.inDoubt, s.SendBy = true, min(s.SendBy, sent+ResendTime)
			}
			o.keep(s, err)
		case s.leaveOutUnknown(o, err):
			_ = o.Settle(s, deadline-sent, IgnoreReply) // read would expect other triples
		default:
			s.drop(o, err)
		}
		return err
	}
}

// leaveOutUnknown drops the triples of a policy that err says the store lacks, so that the others can
// be settled. It reports false, and changes nothing, unless there are both kinds.
func (s *Settlement) leaveOutUnknown(o *Outbox, err error) bool {
	isUnknown := func(t Triple) bool { return t.Policy != "" && store.RejectsPolicy(err, t.Name) }
	rest := slices.DeleteFunc(slices.Clone(s.Triples), isUnknown)
	if len(rest) == 0 || len(rest) == len(s.Triples) {
		return false
	}
	for _, t := range s.Triples {
		if isUnknown(t) {
			s.dropTriple(o, t, err)
		}
	}
	caller := s.Triples[0].Key // to whom the ticket belongs
	if at := slices.IndexFunc(rest, func(t Triple) bool { return t.Key == caller }); at >= 0 {
		rest[0], rest[at] = rest[at], rest[0]
	} else {
		rest = slices.Insert(rest, 0, Triple{Charge: Charge{Key: caller}, Limit: anyRule})
	}
	s.Triples = rest
	return true
}

// keepAsCharges books the costs without the ticket. unconfirmed says what has become of estimates that
// the store has not confirmed.
func (s *Settlement) keepAsCharges(o *Outbox, unconfirmed account.Verdict) {
	v := unconfirmed
	if s.Confirmed {
		v = account.Taken
	}
	for _, t := range s.Triples {
		owed, doubtful := t.Charge, t.Charge
		owed.Tokens, doubtful.Tokens = v.Split(t.Estimate, t.Tokens)
		if owed.Tokens >= 0 {
			owed.At, owed.SendBy = s.EndedAt, 0
		}
		o.Keep(owed)
		o.Drop(doubtful, errInDoubt(t.Estimate, t.Tokens))
	}
}

func (s *Settlement) id() id { return id{key: s.Triples[0].Key, name: s.Ticket} }

func (s *Settlement) keys() (keys []string) {
	for _, t := range s.Triples {
		if !slices.Contains(keys, t.Key) {
			keys = append(keys, t.Key)
		}
	}
	return keys
}

func (s *Settlement) prune(o *Outbox) (report func(), remains bool) {
	switch {
	case o.now() < s.SendBy:
		return nil, true
	case s.inDoubt:
		return func() { s.drop(o, errUnanswered) }, false
	case s.HasID:
		return func() { s.drop(o, errExpired) }, false
	}
	return func() { s.keepAsCharges(o, account.Unknown) }, false
}

func (s *Settlement) probe(o *Outbox) *store.Call {
	first := s.Triples[0]
	first.Tokens = 0
	call := WithTriples(o.config.Client.NewCall("CL.SETTLE", ProbeTicket, "1", "0"), []Triple{first})
	call.Admission = store.UnlessSilent
	return call
}

// forget has the triples that match book nothing. They stay while there are others, since the first
// names the ticket's caller.
func (s *Settlement) forget(match func(*Charge) bool) (remains bool) {
	for i := range s.Triples {
		t := &s.Triples[i]
		if match(&t.Charge) {
			if !s.Confirmed {
				t.Estimate = 0
			}
			t.Tokens, t.forgotten = t.Estimate, true
		}
		remains = remains || !t.forgotten
	}
	return remains
}

func (s *Settlement) send(o *Outbox, _ error) func(time.Duration) error {
	return s.start(o, store.Always, IgnoreReply)
}

func (s *Settlement) drop(o *Outbox, cause error) {
	for _, t := range s.Triples {
		s.dropTriple(o, t, cause)
	}
}

// dropTriple reports the tokens by which the store may be wrong without the triple.
func (s *Settlement) dropTriple(o *Outbox, t Triple, cause error) {
	if !s.Confirmed && t.Estimate > 0 {
		cause = fmt.Errorf("%w; %w", cause, errInDoubt(t.Estimate, t.Tokens))
	}
	if s.Confirmed || t.Tokens < t.Estimate {
		t.Tokens -= t.Estimate
	}
	o.Drop(t.Charge, cause)
}
