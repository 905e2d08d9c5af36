package limiter

import (
	"errors"
	"fmt"
	"time"

	"github.com/cellserver/cellserver/internal/rule/keyrule"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/keyspace"
)

// A Limit is one rule applied to one caller. Name and Count are required, and except for
// Concurrency a Period or Calendar.
//
// Every call carries its limits, so they can differ by caller and change at any time. For limits
// that the server keeps, see [Policy].
type Limit struct {
	// Name identifies the rule in stored keys, headers and metrics, so it should be one of a few
	// fixed strings. Limits with different names never share state.
	Name string

	// Key identifies the caller: a user, an API key, an address. It may hold any bytes. The empty
	// Key is a caller like any other, and suits a limit that all callers share. In a call that has
	// an id, such as [Limiter.Decide], it stands for that.
	Key string

	// Count tokens are granted every Period. Period is a whole number of milliseconds for GCRA,
	// and of seconds for the other algorithms.
	Count  int64
	Period time.Duration

	// Calendar takes the place of Period in a Window: Count tokens are granted every day, week, month
	// or year of Zone, which defaults to UTC. The store is told the zone's name, so Zone must come from
	// [time.LoadLocation] with an IANA name. [time.Local] and a [time.FixedZone] are invalid.
	Calendar CalendarPeriod
	Zone     *time.Location

	// FirstDay, from 1 to 31, is the day on which a Month begins, such as a billing day. A month that
	// is too short for it begins on its last day. It defaults to 1.
	FirstDay int

	// TTL is for Concurrency alone: a permit's place is freed that long after its last renewal, as
	// when its process has died. It is from 100 ms to 24 hours, and defaults to 10 s.
	TTL time.Duration

	// Burst is the number of tokens that can be taken at once. It defaults to Count, and only GCRA
	// can have another.
	Burst int64

	// Cost is the number of tokens that this call takes. It defaults to 1.
	Cost int64

	// Free makes the call take no tokens, so that it is refused only while the limit is overdrawn.
	// Use it before a cost that is reported to a [Reservation] or charged afterwards. Cost must be 0.
	Free bool

	// MayBeZero says that a Count of 0 is meant, and not forgotten. Such a limit refuses every call
	// without a RetryAfter, and counts nothing.
	MayBeZero bool

	// Unlimited takes the place of Count and Burst. The limit refuses no call, whatever its OnFailure,
	// and is in no header. Except with GCRA, an allowed call is then charged to it as by
	// [Limiter.Debit], so that a limit which replaces it finds the usage.
	Unlimited bool

	// Algorithm defaults to GCRA.
	Algorithm Algorithm

	// OnFailure says how to decide when the store does not. It defaults to FailLocal.
	OnFailure FailureMode

	// Headroom, from 0 to 0.99, refuses this call unless that share of Burst would remain after
	// it. Set it on low-priority calls, so that they are refused before the others on the same key.
	Headroom float64

	// Lease lets the Limiter take tokens for a busy key in advance, and spend them without asking
	// the store. It holds at most an eighth of Burst, for at most 100 ms. Keys with fewer than 80
	// calls a second, and calls that cost over a sixteenth of Burst, still go to the store. A Log
	// cannot have it, since a token would count from before the call that spends it.
	Lease bool

	// Split, from 2 to 64, divides the limit into that many equal parts in different hash slots,
	// and calls them in turn. That spreads one busy key over the shards and nodes of the store. A
	// part may refuse a call while another has room, and refuses any that costs more than it holds.
	Split int

	// Verbatim uses Key as the stored key, without prefix or escaping, to share state with other
	// callers of CL.THROTTLE. Keeping limits and callers apart is then up to you, and so is a new Key
	// for a new Algorithm.
	Verbatim bool
}

// An Algorithm is a way to count tokens.
type Algorithm uint8

const (
	// GCRA is a bucket of Burst tokens that refills steadily.
	GCRA Algorithm = iota

	// Window grants Count tokens at the start of each Period. Periods are aligned to the Unix
	// epoch, so days begin at midnight UTC, unless the limit has a Calendar.
	Window

	// Sliding estimates the tokens taken in the last Period: those of the current window, and those
	// of the previous one by its overlap with that Period. It allows at most Count at once, where
	// Window allows twice that around the end of a period. Nearly twice Count can still pass within
	// one Period.
	Sliding

	// Log remembers when each token was taken, and so allows at most Count in any stretch of one
	// Period. Count is at most 1,000.
	Log

	// Concurrency limits the calls in flight to Count, at most 1,000. Only [Limiter.Acquire] and
	// [Limiter.Reserve] take it. It has no Period, Cost, Lease or Split.
	Concurrency
)

var algorithmNames = [...]string{
	GCRA: "GCRA", Window: "Window", Sliding: "Sliding limit", Log: "Log", Concurrency: "Concurrency limit",
}

// A FailureMode says how a limit decides when the store is slow, unreachable or answers an error.
type FailureMode uint8

const (
	// FailLocal applies the limit, times [Config.LocalShare], in this process. It goes on from the
	// store's last answer to this Limiter for the key.
	FailLocal FailureMode = iota

	// FailOpen allows the call.
	FailOpen

	// FailClosed refuses the call. By default such a call waits much longer for the store; see
	// [Config.Timeout].
	FailClosed
)

// ErrInvalidLimit is wrapped by the errors of [Validate], and by the Err of a call that was
// refused for one.
var ErrInvalidLimit = errors.New("limiter: invalid limit")

const (
	maxTokens   = keyrule.MaxTokens
	maxRefill   = keyrule.MaxRefill
	maxHeadroom = 0.99 // a window reads usage above 1,000 times its count as another period's
	maxSplit    = 64
)

// Validate reports whether the limits can be those of one call: each is valid, none is there twice
// for one Key, and there are at most 64. Every other call is refused, so check limits that come
// from configuration when you load them.
func Validate(limits ...Limit) error {
	r := request{Limiter: &Limiter{config: Config{Prefix: defaultPrefix}}}
	for _, lim := range limits {
		s := Status{Limit: lim}
		s.setDefaults()
		if err := r.addItem(&s); err != nil {
			return err
		}
	}
	return nil
}

func (lim *Limit) setDefaults() {
	if lim.Unlimited && lim.Count == 0 {
		lim.Count = lim.maxCount()
	}
	if lim.Burst == 0 {
		lim.Burst = lim.Count
	}
	if lim.Cost == 0 && !lim.Free {
		lim.Cost = 1
	}
	if lim.TTL == 0 && lim.Algorithm == Concurrency {
		lim.TTL = defaultTTL
	}
}

func (lim *Limit) validate() error {
	if fault := lim.fault(); fault != "" {
		return fmt.Errorf("%w %q: %w", ErrInvalidLimit, lim.Name, keyrule.Fault(fault))
	}
	return nil
}

// fault returns what is wrong with a limit whose defaults are set, or "".
func (lim *Limit) fault() string {
	if fault := lim.calendarFault(); fault != "" {
		return fault
	}
	period := lim.shortestPeriod()
	if lim.Algorithm == Concurrency {
		if fault := lim.concurrencyFault(); fault != "" {
			return fault
		}
		period = time.Second // any that passes the checks below
	}
	switch {
	case lim.Name == "":
		return "Name is empty"
	case lim.Algorithm > Concurrency:
		return "unknown Algorithm"
	case lim.TTL != 0 && lim.Algorithm != Concurrency:
		return "only a Concurrency limit has a TTL"
	case lim.OnFailure > FailClosed:
		return "unknown OnFailure"
	case lim.Unlimited && (lim.Count != lim.maxCount() || lim.Burst != lim.Count):
		return "an Unlimited limit has no Count or Burst"
	case lim.isZero() && lim.Burst != 0:
		return "a Count of 0 has no Burst"
	case !lim.isZero() && (lim.Count < 1 || lim.Count > maxTokens):
		return "Count must be from 1 to 10^15"
	case !lim.isZero() && (lim.Burst < 1 || lim.Burst > maxTokens):
		return "Burst must be from 1 to 10^15"
	case lim.Cost < 0:
		return "Cost is negative; Credit gives tokens back"
	case lim.Free && lim.Cost != 0:
		return "a Free call has no Cost"
	case period <= 0 || period > maxRefill || period%time.Millisecond != 0:
		return "Period must be a whole number of milliseconds, from 1 ms to 100 years"
	case lim.Count > int64(period):
		return "the rate is above one token a nanosecond"
	case lim.Algorithm != GCRA && period%time.Second != 0: // CL.MTHROTTLE has no smaller unit
		return "the Period of a " + algorithmNames[lim.Algorithm] + " must be a whole number of seconds"
	case lim.Algorithm != GCRA && lim.Burst != lim.Count:
		return "a " + algorithmNames[lim.Algorithm] + " has no Burst other than its Count"
	case lim.Algorithm == Log && lim.Count > limitstate.MaxLogCount:
		return "the Count of a Log is at most 1000; use Sliding for more"
	case lim.Algorithm == Log && lim.Lease:
		return "a Log cannot have a Lease, which would let more than Count calls pass in a Period"
	case float64(lim.Burst)*float64(period) > float64(maxRefill)*float64(lim.Count):
		return "Burst would take over 100 years to refill"
	case !(lim.Headroom >= 0 && lim.Headroom <= maxHeadroom):
		return "Headroom must be from 0 to 0.99"
	case lim.Verbatim && len(lim.Key) > keyspace.MaxKeyBytes:
		return "a Verbatim Key is longer than 65535 bytes"
	case lim.Split < 0 || lim.Split > maxSplit:
		return "Split must be from 0 to 64"
	case lim.Split > 1 && lim.Verbatim:
		return "a Verbatim Key cannot be Split"
	case lim.Split > 1 && int64(lim.Split) > lim.Burst && !lim.isZero():
		return "Split is larger than Burst"
	}
	return ""
}
