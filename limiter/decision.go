package limiter

import (
	"strconv"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/account"
)

// A Decision is the answer to one call.
type Decision struct {
	// Allowed reports whether the call may go ahead.
	Allowed bool

	// Blocked reports whether a policy refused the call because its identity is blocked or banned.
	// Such a call is also OverLimit. The decisive Status is named after the policy, has that caller's Key,
	// and has no rule and no figures but RetryAfter. If the call has one caller and only policies, there is
	// no other.
	Blocked bool

	reserved bool // it is a Reservation's, which alone may settle it

	// RetryAfter is how long a call that is over a limit must wait before it can pass. It is 0 for
	// all other decisions, for a call that can never pass because it costs too much, and for a block
	// without an end.
	RetryAfter time.Duration

	// Limits has the status of each limit, in the order of the call.
	Limits []Status

	// Decisive is the index in Limits of the limit to report to the caller: the refusing limit
	// with the longest wait or, if none refuses, the one with the smallest share of its tokens
	// left. A Concurrency limit is decisive only if it refuses, or no other limit has figures. It is -1 if the call had no limits, or only Unlimited ones.
	Decisive int

	// Source says what decided. For a refusal it is the source of the decisive limit. For an
	// allowed call it is the least exact source of any limit.
	Source Source

	// Err is nil unless something went wrong: the store failed, a limit is invalid, the context
	// ended or the Limiter is closed. Allowed is valid either way.
	Err error

	policies []policyCall // of Check and Decide
}

// OverLimit reports whether the call was refused for exceeding a limit, or is Blocked. A call that is
// neither Allowed nor OverLimit was refused because of Err, which is not its caller's fault.
func (d Decision) OverLimit() bool {
	return !d.Allowed && d.Decisive >= 0 && d.Decisive < len(d.Limits) && d.Limits[d.Decisive].Exceeded
}

// A Status is the state of one limit after a call.
type Status struct {
	// Limit is the limit as it was passed, with Burst, Cost and TTL set to their defaults. An Unlimited
	// one has the largest Count that can be counted.
	Limit

	// Policy is the name of the policy that the limit belongs to, in lower case, and Rule the text of
	// its rule on the server, such as "100/1m burst 20". Both are empty for a Limit of the call. A
	// Fallback limit has no Rule. A Status that stands for a whole policy has no period either.
	Policy, Rule string

	// Source says what decided on this limit. The fields below are zero unless Source.Counted.
	Source Source

	// Exceeded reports whether this limit had too few tokens for the call.
	Exceeded bool

	position uint8 // of its Limit or Policy in a call of Decide or Reserve

	// Remaining is the number of tokens left, less the Headroom. It is an estimate for limits with
	// Lease or Split, and for refusals from the deny cache. For Concurrency it is the free places.
	Remaining int64

	// RetryAfter is the time until this limit has enough tokens for the call. It is 0 if it has
	// them, or never will.
	RetryAfter time.Duration

	// ResetAfter is the time until the limit has all its tokens again, or 0 for Concurrency.
	//
	// Both times are rounded up to milliseconds. In a call with several limits the store rounds
	// them up to seconds, except for the RetryAfter of the decisive limit.
	ResetAfter time.Duration

	part    int // of a Split limit, the one that was called
	account account.Account
}

// A Source is what made a decision.
type Source uint8

const (
	// SourceNone means that the limit was not checked: it is Unlimited, the call was invalid or
	// cancelled, or another limit had already refused it.
	SourceNone Source = iota

	// SourceStore is the server.
	SourceStore

	// SourceCache is the deny cache, which repeats a recent refusal of the store.
	SourceCache

	// SourceLease is a batch of tokens that the Limiter took from the store in advance.
	SourceLease

	// SourceLocal is this process: the Limiter has no URL, FailLocal applied, or the Count is 0.
	SourceLocal

	// SourceFailOpen and SourceFailClosed mean that the store failed and that mode applied.
	SourceFailOpen
	SourceFailClosed
)

var sourceNames = [...]string{"none", "store", "cache", "lease", "local", "fail_open", "fail_closed"}

// String returns a lower-case name, such as "store" or "fail_open", that suits a metric label.
func (s Source) String() string {
	if int(s) < len(sourceNames) {
		return sourceNames[s]
	}
	return "Source(" + strconv.Itoa(int(s)) + ")"
}

// Counted reports whether the source counts tokens, so that a Status from it has figures.
func (s Source) Counted() bool { return s >= SourceStore && s <= SourceLocal }

// consider makes limit i the decisive one if it outranks the present one. An Unlimited one never
// does, and loses what a charge or a failure mode has said of it.
func (d *Decision) consider(i int) {
	if s := &d.Limits[i]; s.Unlimited {
		s.Source, s.Exceeded, s.Remaining, s.RetryAfter, s.ResetAfter = SourceNone, false, 0, 0, 0
	} else if d.Decisive < 0 || s.outranks(&d.Limits[d.Decisive]) {
		d.Decisive = i
	}
}

// outranks orders limits as the server does. A limit that is exceeded comes before one that failed
// closed, since the call would be refused with a working store too.
func (s *Status) outranks(other *Status) bool {
	switch {
	case s.Exceeded != other.Exceeded:
		return s.Exceeded
	case s.Exceeded:
		return uint64(s.RetryAfter-1) > uint64(other.RetryAfter-1) // 0, for never, is the longest
	case s.refuses() != other.refuses():
		return s.refuses()
	case s.Source.Counted() != other.Source.Counted():
		return s.Source.Counted()
	case (s.Algorithm == Concurrency) != (other.Algorithm == Concurrency):
		return other.Algorithm == Concurrency // a place says nothing about the caller's quota
	}
	return float64(s.Remaining)*float64(other.Burst) < float64(other.Remaining)*float64(s.Burst)
}

func (s *Status) refuses() bool { return s.Exceeded || s.Source == SourceFailClosed }

// refused reports whether one of the limits considered so far refuses the call.
func (d *Decision) refused() bool { return d.Decisive >= 0 && d.Limits[d.Decisive].refuses() }

// conclude derives the verdict from the limits.
func (d *Decision) conclude() {
	if d.refused() {
		d.RetryAfter, d.Source = d.Limits[d.Decisive].RetryAfter, d.Limits[d.Decisive].Source
		return
	}
	d.Allowed = true
	for i := range d.Limits {
		d.Source = max(d.Source, d.Limits[i].Source)
	}
}
