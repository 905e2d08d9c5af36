package store

import (
	"errors"
	"hash/maphash"
	"strings"
	"sync/atomic"
)

// PolicyIntegers is the number of integers that Wait returns for a Call with Policy: the status, the
// index of the decisive limit, and the wait in milliseconds.
const PolicyIntegers = 3

// limitElements is the length of a limit in a reply, without the index of its triple.
const limitElements = 12

// A PolicyLimit is one limit in the reply to CL.CHECK or one of its kin.
type PolicyLimit struct {
	*LimitNames
	Shadow   bool
	Figures  [5]int64 // as from CL.PTHROTTLE
	Assigned bool     // it comes from the identity's own assignments

	// BanMillis is the length of the ban that this limit has just started, or 0. It is -1 in a
	// reply to triples for a blocked caller.
	BanMillis int64

	// Triple is the index of the limit's triple, or -1 if the command has none.
	Triple int
}

// LimitNames are the texts of a PolicyLimit. Replies share them, so they must not be changed.
type LimitNames struct{ Policy, Name, Rule, Fail string }

// IsZero reports whether the count is 0. Rule then has a count of 1, which every client can read.
func (l *PolicyLimit) IsZero() bool { return l.Figures[1] == 0 }

// Limits returns the limits in the reply to a Call with Policy, once Wait has succeeded.
func (c *Call) Limits() []PolicyLimit { return c.limits }

// decodePolicyReply ignores elements that a later server adds to the reply or to a limit.
func (c *Call) decodePolicyReply() error {
	d := &decoder{rest: c.reply.elements}
	d.list(PolicyIntegers + 1)
	for range PolicyIntegers {
		c.integers = append(c.integers, d.integer())
	}
	known := int64(limitElements)
	if c.Triples > 0 {
		known++
	}
	for count := d.list(0); count > 0 && !d.faulty; count-- {
		unknown := d.list(known)
		limit := PolicyLimit{LimitNames: c.client.names.decode(d, &c.reply), Shadow: d.integer() != 0, Triple: -1}
		for i := range limit.Figures {
			limit.Figures[i] = d.integer()
		}
		limit.Assigned, limit.BanMillis = d.integer() != 0, d.integer()
		if c.Triples > 0 {
			limit.Triple = int(d.integer())
		}
		d.skip(unknown)
		c.limits = append(c.limits, limit)
	}
	if d.faulty {
		return errReply
	}
	return nil
}

// A nameCache has the LimitNames of recent replies, by their hash. A collision only costs an allocation.
type nameCache struct {
	seed    maphash.Seed
	entries [1024]atomic.Pointer[LimitNames]
}

// maxCachedNameBytes is more than the texts of any limit in a policy file.
const maxCachedNameBytes = 1024

func (c *nameCache) decode(d *decoder, r *reply) *LimitNames {
	first, second, third, last := d.expect(textKind), d.expect(textKind), d.expect(textKind), d.expect(textKind)
	if d.faulty {
		return nil
	}
	all := r.bytes[first.start : last.start+int32(last.n)]
	policy, name, rule, fail := r.text(first), r.text(second), r.text(third), r.text(last)
	entry := &c.entries[maphash.Bytes(c.seed, all)%uint64(len(c.entries))]
	names := entry.Load()
	if names != nil && names.Policy == string(policy) && names.Name == string(name) &&
		names.Rule == string(rule) && names.Fail == string(fail) {
		return names
	}
	names = &LimitNames{string(policy), string(name), string(rule), string(fail)}
	if len(all) <= maxCachedNameBytes {
		entry.Store(names)
	}
	return names
}

const (
	unknownPolicy = "ERR unknown policy '"
	needsReserve  = "ERR the policy '"

	maxQuotedBytes = 128 // of a name in an error reply
)

// NeedsReserve reports whether err says that a policy limits requests in flight.
func NeedsReserve(err error) bool { return Replied(err, needsReserve) }

// NeedsReserveError returns such an error, for a command that the server has not rejected itself.
func NeedsReserveError(policy string) error {
	return ReplyError(needsReserve + policy + "' limits requests in flight, so only Reserve can use it")
}

// RejectedPolicy returns the PolicyID of the policy that err says the server lacks, or takes only in
// CL.RESERVE. For any other error it returns "".
func RejectedPolicy(err error) string {
	if !Replied(err, unknownPolicy) && !NeedsReserve(err) {
		return ""
	}
	reply, _ := errors.AsType[ReplyError](err)
	_, name, _ := strings.Cut(string(reply), "'")
	return PolicyID(name[:max(strings.LastIndexByte(name, '\''), 0)])
}

// RejectsPolicy reports whether RejectedPolicy is the one with this name, in lower case.
func RejectsPolicy(err error, name string) bool { return RejectedPolicy(err) == PolicyID(name) }

// PolicyID returns what an error reply preserves of a policy's name. A triple has a space for a slash.
func PolicyID(name string) string {
	return strings.ReplaceAll(name[:min(len(name), maxQuotedBytes)], " ", "/")
}
