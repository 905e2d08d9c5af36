package policycmd

import (
	"bytes"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/resp"
)

// This file parses the commands that take triples of a caller, a limit and a quantity.

// A Verb is one of those commands. Its value is the index of the word with the first caller.
type Verb int

// The verbs.
const (
	MCheck  Verb = 1
	Reserve Verb = 3
	Settle  Verb = 4
)

const (
	tripleWords    = 3
	maxTicketBytes = 128
	// maxTTLMillis is a year, which is longer than any webhook is repeated, and less than a Unix time.
	maxTTLMillis = 365 * 24 * 3600 * 1000

	errTriples   = argv.ReplyError("ERR each caller needs a limit and a quantity, and a rule with spaces is one argument")
	errSameLimit = argv.ReplyError("ERR a call may name each policy once for a caller, and each key once with a rule")
	errRuleKey   = argv.ReplyError("ERR the key of a rule must not be one that policies and tickets use, which begin with cl:{")
	errTicket    = argv.ReplyError("ERR a ticket has 1 to 128 bytes")
	errTTL       = argv.ReplyError("ERR ttl_ms is out of range, must be an integer from 1 to 31536000000, which is 365 days")
	errSettleAge = argv.ReplyError("ERR age_ms takes the milliseconds since the cost arose, as an integer that is not negative, and not a Unix time")
)

// A Request is a call of triples, from its parsing to its reply. Each triple is a Check of one part.
// It keeps its memory from one call to the next.
type Request struct {
	verb   Verb
	checks []*Check // those beyond the length are kept for later calls
	ticket ticket   // unless the verb is MCheck
}

// noPolicy stands in for the policy of a rule.
var noPolicy = new(policy.Policy)

// isRule reports whether the limit of a triple is a rule, and not a policy.
func isRule(limit []byte) bool { return bytes.IndexByte(limit, '/') >= 0 }

// Names calls visit for the callers of a command whose number of words is in the table's bounds. An
// identity stands for its keys and tickets, so a ticket's first caller is one even beside a rule. A
// name may come more than once.
func (verb Verb) Names(args [][]byte, visit func(name []byte, isIdentity bool)) {
	for i := int(verb); i+tripleWords <= len(args); i += tripleWords {
		isKey := isRule(args[i+1])
		if visit(args[i], !isKey); isKey && i == int(verb) && verb != MCheck {
			visit(args[i], true)
		}
	}
}

// PrepareTriples is Prepare for a command of triples. It returns the first Check, which stands for all.
func (s *Service) PrepareTriples(r *Request, db int, args [][]byte, verb Verb) (*Check, error) {
	triples := args[verb:]
	noBan := len(triples)%tripleWords == 1 && verb != Settle && endsWithNoBan(args)
	if noBan {
		triples = triples[:len(triples)-1]
	}
	switch r.verb, r.checks = verb, r.checks[:0]; {
	case len(triples)%tripleWords != 0:
		return nil, errTriples
	case len(triples) > tripleWords*engine.MaxLimits:
		return nil, engine.ErrTooManyLimits
	case verb != MCheck:
		if err := r.ticket.parse(args[1:verb]); err != nil {
			return nil, err
		}
	}
	for file := s.current.Load(); len(triples) > 0; triples = triples[tripleWords:] {
		if err := s.addTriple(r, file, db, triples); err != nil {
			return nil, err
		}
		r.checks[len(r.checks)-1].noBan = noBan
	}
	if verb != MCheck {
		s.locate(r, args[1])
	}
	return r.checks[0], nil
}

// parse reads ticket ttl_ms [age_ms].
func (t *ticket) parse(words [][]byte) error {
	var isInteger bool
	if len(words[0]) == 0 || len(words[0]) > maxTicketBytes {
		return errTicket
	}
	if t.ttlMillis, isInteger = resp.ParseInt(words[1]); !isInteger || t.ttlMillis < 1 || t.ttlMillis > maxTTLMillis {
		return errTTL
	}
	if len(words) > 2 {
		millis, isInteger := resp.ParseInt(words[2])
		if !isInteger || millis < 0 || millis > maxAgeMillis {
			return errSettleAge
		}
		t.age = time.Duration(millis) * time.Millisecond
	}
	return nil
}

func (s *Service) addTriple(r *Request, file *loaded, db int, words [][]byte) error {
	caller, limit := words[0], words[1]
	quantity, err := parseQuantity(words[2], r.verb == Settle)
	if err != nil {
		return err
	}
	c := r.addCheck()
	if isRule(limit) {
		if policykey.Prefix(caller) != nil || slot.IsTicket(caller) {
			return errRuleKey
		}
		c.key = s.shards.Key(db, caller)
		c.file, c.shard, c.isChosen, c.rule = file, s.shards.OfHash(c.key.Hash), false, limit
		c.parts = append(c.parts[:0], part{policy: noPolicy, quantity: quantity})
	} else {
		s.begin(c, file, db, caller)
		if err := s.addPart(c, limit, quantity); err != nil {
			return err
		}
	}
	c.whole, c.caller = r, caller
	p := &c.parts[0]
	for _, other := range r.checks[:len(r.checks)-1] {
		if other.parts[0].policy == p.policy && bytes.Equal(other.caller, caller) {
			return errSameLimit
		}
	}
	if p.policy.Concurrent && r.verb == MCheck {
		return errConcurrent(p.policy)
	} else if p.policy.Concurrent {
		p.quantity = 1
	}
	return nil
}

func (r *Request) addCheck() *Check {
	n := len(r.checks)
	if n < cap(r.checks) && r.checks[:n+1][n] != nil {
		r.checks = r.checks[:n+1]
	} else {
		r.checks = append(r.checks, new(Check))
	}
	return r.checks[n]
}

// chooseRule is resolve for a triple with a rule.
func (c *Check) chooseRule(resolver *policy.Resolver) error {
	if c.isChosen {
		return nil
	}
	l, err := resolver.Rule(c.rule)
	if err != nil {
		return argv.ReplyError("ERR invalid rule: " + err.Error())
	}
	quantity := c.parts[0].quantity
	c.limits = append(c.limits[:0], chosen{Limit: l})
	c.requests = append(c.requests[:0], engine.Request{Key: c.key, Limit: l.Arguments, Quantity: quantity})
	c.isExempt, c.blockEndMillis, c.hasAssigned, c.hasUnknown, c.hasDueMove = false, 0, false, false, false
	c.isChosen, c.isUsual = true, !l.NeverRefuses && quantity > 0
	return nil
}

// Triples answers a command of triples. The caller has the shards of all that Names visits.
func (s *Service) Triples(verb Verb, call Call, out *resp.Writer) (err error) {
	e, w := s.on(&call.Key)
	first := call.Prepared
	if first == nil {
		defer w.request.reset()
		if first, err = s.PrepareTriples(&w.request, call.Key.DB, call.Args, verb); err != nil {
			return err
		}
	}
	r, before := first.whole, e.ChangeCount()
	v, err := s.open(w, r.checks)
	if err != nil {
		return err
	}
	e.Treat(treatmentOf(r.checks), func() {
		if verb == MCheck {
			err = s.decide(w, r.checks, &v)
		} else {
			err = s.book(w, r, &v)
		}
	})
	if w.counterChanges += e.ChangeCount() - before; err == nil {
		writeReply(out, &v, r.checks)
	}
	return err
}
