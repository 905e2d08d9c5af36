package policycmd

import (
	"bytes"
	"slices"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/resp"
)

const (
	errQuantity     = argv.ReplyError("ERR quantity is out of range, must be an integer that is not negative")
	errPolicyTwice  = argv.ReplyError("ERR a policy may be named only once in a call")
	errPairs        = argv.ReplyError("ERR each policy needs a quantity: CL.CHECK id policy quantity [policy quantity ...]")
	errChargeSyntax = argv.ReplyError("ERR syntax error, want CL.CHARGE id policy quantity [AGO milliseconds]")
	errAge          = argv.ReplyError("ERR AGO takes the milliseconds since the call, as an integer that is not negative, and not a Unix time")

	// maxAgeMillis is 31 years, which is less than any Unix time in milliseconds.
	maxAgeMillis = 1_000_000_000_000
	// noAge is the age of a charge without AGO.
	noAge time.Duration = -1
)

// A Check is a call of CL.CHECK or CL.CHARGE, or one triple of a Request, from its parsing to its reply.
// It keeps its memory from one call to the next.
type Check struct {
	file   *loaded
	caller []byte
	parts  []part
	key    engine.Key // of the identity's assignments, or the key of a rule
	shard  int
	whole  *Request      // nil unless it is a triple
	rule   []byte        // of a triple that has one in place of a policy
	age    time.Duration // of the call that a charge corrects, or noAge
	noBan  bool          // a refusal starts no ban

	isChosen  bool
	chosenFor []byte // the stored assignments by which the fields below were chosen
	chosenAt  uint64 // worker.otherChanges when they were last seen

	isExempt       bool
	blockEndMillis int64 // 0: the identity is not blocked
	isUsual        bool  // every limit can refuse, and every quantity is above 0
	isPlain        bool  // it is usual, and has no exemption, block, ban, changed limit, unknown plan or due move
	hasAssigned    bool  // an assignment has changed a limit
	hasUnknown     bool  // as in policy.Choice, for any part
	namesPlan      bool  // a part does
	hasDueMove     bool  // as in policy.Choice, for any part

	// These have an element for each limit of all parts.
	limits    []chosen
	requests  []engine.Request
	decisions []gcra.Decision

	engine   *engine.Engine // of the shard, once the limits are chosen
	first    int            // the index of its first limit among all of the call
	keyBytes []byte

	// Of DecidePlain:
	verdict      verdict
	ownDecisions []gcra.Decision

	// Of a triple:
	callerHash uint64 // as tickets have it
	record     int    // the index of its ticket's record
}

// A part is one of the policies that a call names.
type part struct {
	policy   *policy.Policy
	plan     []byte // as the call has it; may be empty
	quantity int64

	banKey engine.Key // if the policy has bans
	banEnd int64      // Unix ns; 0: the identity is not banned
}

// chosen is a limit that applies to a call.
type chosen struct {
	*policy.Limit
	part         int
	assigned     bool  // it applies because of the identity's assignments
	newBanMillis int64 // of the ban that its refusal of this call starts, or 0
}

// Prepare parses the words of CL.CHECK or CL.CHARGE, which must stay valid until the reply. It needs
// no shard. An error is the reply.
func (s *Service) Prepare(c *Check, db int, args [][]byte, isCharge bool) error {
	c.age = noAge
	if isCharge && len(args) > 4 {
		if len(args) != 6 || !argv.Is(args[4], "AGO") {
			return errChargeSyntax
		}
		millis, isInteger := resp.ParseInt(args[5])
		if !isInteger || millis < 0 || millis > maxAgeMillis {
			return errAge
		}
		c.age, args = time.Duration(millis)*time.Millisecond, args[:4]
	}
	c.noBan = false
	if len(args)%2 != 0 {
		if isCharge || !endsWithNoBan(args) {
			return errPairs
		}
		c.noBan, args = true, args[:len(args)-1]
	}
	s.begin(c, s.current.Load(), db, args[1])
	for pairs := args[2:]; len(pairs) > 0; pairs = pairs[2:] {
		quantity, err := parseQuantity(pairs[1], isCharge)
		if err == nil {
			err = s.addPart(c, pairs[0], quantity)
		}
		if err != nil {
			return err
		}
		if p := c.parts[len(c.parts)-1].policy; p.Concurrent {
			return errConcurrent(p)
		}
	}
	return nil
}

// endsWithNoBan is for a call that has one word more than its pairs or triples.
func endsWithNoBan(args [][]byte) bool { return argv.Is(args[len(args)-1], "NOBAN") }

// parseQuantity reads a quantity, which only in a charge may be negative.
func parseQuantity(word []byte, isCharge bool) (int64, error) {
	quantity, isInteger := resp.ParseInt(word)
	switch {
	case !isInteger && isCharge:
		return 0, argv.ErrNotInteger
	case !isInteger, quantity < 0 && !isCharge:
		return 0, errQuantity
	}
	return quantity, nil
}

// begin makes c a call on an identity, without a policy yet.
func (s *Service) begin(c *Check, file *loaded, db int, id []byte) {
	c.keyBytes = policy.AppendPrefix(c.keyBytes[:0], id)
	c.key = engine.Key{} // see setKey
	c.key.DB, c.key.Hash, c.key.Bytes = db, s.shards.Hash(c.keyBytes), c.keyBytes
	c.file, c.parts, c.shard, c.isChosen = file, c.parts[:0], s.shards.OfHash(c.key.Hash), false
	c.caller, c.whole, c.rule, c.first, c.namesPlan = id, nil, nil, 0, false
}

// Key returns the key of the identity's assignments in a prepared call.
func (c *Check) Key() *engine.Key { return &c.key }

// addPart adds policy or policy:plan to the call.
func (s *Service) addPart(c *Check, word []byte, quantity int64) error {
	name, plan := word, []byte(nil)
	if i := bytes.IndexByte(word, ':'); i >= 0 {
		name, plan = word[:i], word[i+1:]
		c.namesPlan = true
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
	c.parts = slices.Grow(c.parts, 1)[:len(c.parts)+1] // filled in place, as the requests are
	added := &c.parts[len(c.parts)-1]
	added.policy, added.plan, added.quantity, added.banEnd = p, plan, quantity, 0
	return nil
}

// choose applies the assignments: it finds the limits of all parts, and their keys.
func (s *Service) choose(c *Check, resolver *policy.Resolver, as policy.Assignments) error {
	c.limits, c.requests, c.keyBytes = c.limits[:0], c.requests[:0], c.keyBytes[:len(c.key.Bytes)]
	c.isExempt, c.blockEndMillis, c.isUsual, c.hasAssigned, c.hasUnknown = len(as) > 0 && isExempt(as), 0, true, false, false
	for i := range as { // a lasting block outlasts a temporary one that lies over it
		if string(as[i].Subject) == policy.BlockSubject {
			c.blockEndMillis = max(c.blockEndMillis, as[i].EndMillis)
		}
	}
	mayBan := false
	c.hasDueMove = false
	for i := range c.parts {
		p := &c.parts[i]
		limits, planAssigned := p.policy.Limits, false
		if len(as) > 0 || len(p.plan) > 0 {
			choice := resolver.Choose(c.file.Set, p.policy, p.plan, as, c.engine.Now())
			limits, planAssigned, c.hasUnknown = choice.Limits, choice.PlanAssigned, c.hasUnknown || choice.Unknown
			c.hasDueMove = c.hasDueMove || choice.HasDueMove
		}
		if len(c.limits)+len(limits) > engine.MaxLimits {
			return engine.ErrTooManyLimits
		}
		first, n := len(c.limits), len(limits) // filled in place, since a copy costs as much as the decision
		c.limits, c.requests = slices.Grow(c.limits, n)[:first+n], slices.Grow(c.requests, n)[:first+n]
		for j, l := range limits {
			added, r := &c.limits[first+j], &c.requests[first+j]
			added.Limit, added.part, added.assigned, added.newBanMillis = l, i, planAssigned || l.IsAssigned, 0
			s.setKey(&r.Key, c, l.KeySuffix, len(l.KeySuffix)-int(l.StemBytes))
			r.Limit, r.Quantity = l.Arguments, p.quantity
			c.isUsual = c.isUsual && !l.NeverRefuses && !l.Concurrent && p.quantity > 0
			c.hasAssigned = c.hasAssigned || l.IsAssigned
		}
		if p.policy.BanSuffix != "" {
			s.setKey(&p.banKey, c, p.policy.BanSuffix, 0)
			mayBan = true
		}
	}
	c.isPlain = c.isUsual && !c.isExempt && c.blockEndMillis == 0 && !mayBan && !c.hasAssigned && !c.hasUnknown && !c.hasDueMove
	return nil
}

// setKey makes key one of the call's identity. The last shapeBytes of the suffix are not part of its stem. It is
// valid until the next choose.
func (s *Service) setKey(key *engine.Key, c *Check, suffix string, shapeBytes int) {
	all, start := c.keyBytes, 0
	if len(all) > len(c.key.Bytes) { // the first key goes on from the prefix that is there
		all, start = append(all, c.key.Bytes...), len(all)
	}
	c.keyBytes = append(all, suffix...)
	*key = engine.Key{} // filled in place, but without its place in a table, which may be another shard's
	key.DB, key.Bytes = c.key.DB, c.keyBytes[start:]
	key.Hash = s.shards.HashBeside(c.key.Hash, key.Bytes[:len(key.Bytes)-shapeBytes])
}

// resolve chooses the limits by the identity's assignments, unless that is done and no command has
// changed them since. w is the worker of the Check's shard.
func (s *Service) resolve(w *worker, c *Check) error {
	e := w.shard.Engine()
	if c.engine = e; c.rule != nil {
		return c.chooseRule(&w.resolver)
	}
	changes := w.otherChanges(e)
	if c.isChosen && c.chosenAt == changes {
		return nil
	}
	stored := e.PeekString(&c.key)
	c.chosenAt = changes
	if c.isChosen && bytes.Equal(stored, c.chosenFor) {
		return nil
	}
	as, err := w.decode(stored, e)
	if err == nil {
		err = s.choose(c, &w.resolver, as)
	}
	if c.namesPlan && !s.PlanInCall.Load() {
		s.PlanInCall.Store(true)
	}
	c.isChosen, c.chosenFor = err == nil, append(c.chosenFor[:0], stored...)
	return err
}

// otherChanges counts the changes to a shard that may have been to assignments.
func (w *worker) otherChanges(e *engine.Engine) uint64 { return e.ChangeCount() - w.counterChanges }
