package policycmd

import (
	"bytes"
	"slices"

	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/resp"
	"github.com/cellserver/cellserver/server/internal/argv"
)

const (
	errQuantity    = argv.ReplyError("ERR quantity is out of range, must be an integer that is not negative")
	errPolicyTwice = argv.ReplyError("ERR a policy may be named only once in a call")
	errPairs       = argv.ReplyError("ERR each policy needs a quantity: CL.CHECK id policy quantity [policy quantity ...]")
)

// A Check is a call of CL.CHECK or CL.CHARGE, from its parsing to its reply. It keeps its memory from
// one call to the next.
type Check struct {
	file  *loaded
	parts []part
	key   engine.Key // of the identity's assignments
	shard int

	isChosen  bool
	chosenFor []byte // the stored assignments by which the limits below were chosen

	// These have an element for each limit of all parts.
	limits   []chosen
	requests []engine.Request

	keyBytes []byte
}

// A part is one of the policies that a call names.
type part struct {
	policy   *policy.Policy
	plan     []byte // as the call has it; may be empty
	quantity int64

	banKey  engine.Key // if the policy has bans
	unknown bool       // as in policy.Choice
	banEnd  int64      // Unix ns; 0: the identity is not banned
}

// chosen is a limit that applies to a call.
type chosen struct {
	*policy.Limit
	part     int
	assigned bool // it applies because of the identity's assignments
}

// Prepare parses the words of CL.CHECK or CL.CHARGE, which must stay valid until the reply. It needs
// no shard; key is as in Call. An error is the reply.
func (s *Service) Prepare(c *Check, key *engine.Key, args [][]byte, mayRefund bool) error {
	if len(args)%2 != 0 {
		return errPairs
	}
	s.begin(c, key, args[1])
	for pairs := args[2:]; len(pairs) > 0; pairs = pairs[2:] {
		quantity, isInteger := resp.ParseInt(pairs[1])
		switch {
		case !isInteger && mayRefund:
			return argv.ErrNotInteger
		case !isInteger, quantity < 0 && !mayRefund:
			return errQuantity
		}
		if err := s.addPart(c, pairs[0], quantity); err != nil {
			return err
		}
	}
	return nil
}

// begin makes c a call on an identity, without a policy yet.
func (s *Service) begin(c *Check, key *engine.Key, id []byte) {
	c.file, c.parts, c.shard, c.isChosen = s.current.Load(), c.parts[:0], s.shards.OfHash(key.Hash), false
	c.keyBytes = policy.AppendPrefix(c.keyBytes[:0], id)
	c.key = s.shards.Key(key.DB, c.keyBytes)
}

// addPart adds policy or policy:plan to the call.
func (s *Service) addPart(c *Check, word []byte, quantity int64) error {
	name, plan := word, []byte(nil)
	if i := bytes.IndexByte(word, ':'); i >= 0 {
		name, plan = word[:i], word[i+1:]
	}
	p := c.file.Policy(name)
	if p == nil {
		return s.errUnknown("policy", name)
	}
	for i := range c.parts {
		if c.parts[i].policy == p {
			return errPolicyTwice
		}
	}
	if len(c.parts) == engine.MaxLimits {
		return engine.ErrTooManyLimits
	}
	c.parts = append(c.parts, part{policy: p, plan: plan, quantity: quantity})
	return nil
}

// choose finds the limits of all parts, and their keys.
func (s *Service) choose(c *Check, resolver *policy.Resolver, as policy.Assignments) error {
	c.limits, c.requests, c.keyBytes = c.limits[:0], c.requests[:0], c.keyBytes[:len(c.key.Bytes)]
	for i := range c.parts {
		p := &c.parts[i]
		choice := resolver.Choose(c.file.Set, p.policy, p.plan, as)
		if len(c.limits)+len(choice.Limits) > engine.MaxLimits {
			return engine.ErrTooManyLimits
		}
		for _, l := range choice.Limits {
			c.limits = append(c.limits, chosen{l, i, choice.PlanAssigned || l.IsOverride})
			c.requests = slices.Grow(c.requests, 1)[:len(c.limits)] // filled in place, since a copy costs as much as the decision
			r := &c.requests[len(c.requests)-1]
			r.Key, r.Limit, r.Quantity = s.keyOf(c, l.KeySuffix), l.Arguments, p.quantity
		}
		if p.unknown = choice.Unknown; p.policy.BanSuffix != "" {
			p.banKey = s.keyOf(c, p.policy.BanSuffix)
		}
	}
	return nil
}

// keyOf returns a key of the call's identity, which is valid until the next choose.
func (s *Service) keyOf(c *Check, suffix string) engine.Key {
	start := len(c.keyBytes)
	c.keyBytes = append(append(c.keyBytes, c.key.Bytes...), suffix...)
	return s.shards.Key(c.key.DB, c.keyBytes[start:])
}

// Announce says that a prepared call will follow. The caller has its shard, and calls the engine's
// Preload and then the Service's before it changes a key.
func (s *Service) Announce(c *Check) {
	w := &s.workers[c.shard]
	w.announced = append(w.announced, c)
	s.shards.At(c.shard).Engine().AnnounceString(&c.key)
	for i := range c.parts {
		c.parts[i].policy.Prefetch()
	}
}

// Preload chooses the limits of the calls that were announced on a shard, and preloads their counters.
func (s *Service) Preload(shard int) {
	w := &s.workers[shard]
	if len(w.announced) == 0 {
		return
	}
	e := s.shards.At(shard).Engine()
	for _, c := range w.announced {
		if _, err := s.resolve(e, w, c); err == nil { // the call itself finds an error again
			for i := range c.requests {
				e.Announce(&c.requests[i].Key)
			}
		}
	}
	w.announced = w.announced[:0]
	e.Preload()
}

// resolve returns the identity's assignments, and chooses the limits by them, unless that is done and no
// command has changed them since.
func (s *Service) resolve(e *engine.Engine, w *worker, c *Check) (as policy.Assignments, err error) {
	stored := e.PeekString(&c.key)
	if as, err = w.decode(stored, e); err != nil || c.isChosen && bytes.Equal(stored, c.chosenFor) {
		return as, err
	}
	err = s.choose(c, &w.resolver, as)
	c.isChosen, c.chosenFor = err == nil, append(c.chosenFor[:0], stored...)
	return as, err
}

// A Batch has the memory for the prepared calls of one batch.
type Batch struct {
	checks []*Check
	used   int
}

// keptKeyBytes is the most memory for keys that a Check keeps when its batch has ended.
const keptKeyBytes = 1 << 10

// Add returns a Check that is the caller's until Reset.
func (b *Batch) Add() *Check {
	if b.used == len(b.checks) {
		b.checks = append(b.checks, new(Check))
	}
	b.used++
	return b.checks[b.used-1]
}

// IsEmpty reports whether Add has not been called since Reset.
func (b *Batch) IsEmpty() bool { return b.used == 0 }

// Reset makes the memory ready for other calls.
func (b *Batch) Reset() {
	for _, c := range b.checks[:b.used] {
		if clear(c.parts); cap(c.keyBytes)+cap(c.chosenFor) > keptKeyBytes { // parts point into a connection's input
			*c = Check{}
		}
	}
	b.used = 0
}
