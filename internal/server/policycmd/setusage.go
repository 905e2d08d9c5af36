package policycmd

import (
	"bytes"
	"fmt"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/rule/notation"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/resp"
)

const errSetPlaces = argv.ReplyError("ERR the usage of a limit on requests in flight cannot be set: CL.RESET id policy frees its places")

// setUsage answers CL.RESET id policy limit used. The number replaces all that the limit has counted, under any rule and for open
// tickets too, so that a repetition leaves the same.
func (s *Service) setUsage(call Call, out *resp.Writer) error {
	name, number := []byte(notation.Lower(string(call.Args[3]))), call.Args[4]
	call.Args = call.Args[:3]
	e, w := s.on(&call.Key)
	c := &w.check
	as, parts, err := s.openEach(e, w, call)
	if err != nil {
		return err
	}
	p := parts[0]
	l, _ := policy.Named(w.resolver.Choose(c.file.Set, p.policy, p.plan, as, e.Now()).Limits, name)
	if l == nil && p.policy.Limit(nil, name) != nil {
		return argv.ReplyError("ERR only other plans have the limit '" + string(name) + "': assign the plan first, or name it as in policy:plan")
	} else if l == nil {
		return s.errUnknown("limit", name)
	}
	used, err := parseUsed(number, l)
	if err != nil {
		return err
	}
	if as, err = s.catchUpPolicies(w, as, p); err != nil { // a top-up must be in the period of the new usage
		return err
	}
	l, _ = policy.Named(w.resolver.Choose(c.file.Set, p.policy, p.plan, as, e.Now()).Limits, name) // and so must its end
	m, key := s.newMover(w, c.file, &c.key, call.Args[1], as), s.counterKey(&c.key, l.KeySuffix)
	before, _, _ := e.Standing(&key, &l.Arguments)
	e.Treat(engine.Durable, func() {
		for _, sibling := range w.keysOf(&key, true) {
			e.Delete(engine.Key{DB: key.DB, Hash: key.Hash, Bytes: sibling})
		}
		e.Delete(key) // it may hold a value of another type
		m.book(&key, l, used, m.Now)
		s.rewriteHolds(e, &c.key, m.id, l.Policy, func(holds []limitstate.Hold, h limitstate.Hold, _ int64) []limitstate.Hold {
			if bytes.HasPrefix(h.Counter, []byte(":"+l.Name+":")) {
				return holds
			}
			return append(holds, h)
		})
	})
	if usedOf(before) != used {
		s.record("CL.RESET", call, []string{fmt.Sprintf("usage %s %s: %d -> %d", l.Policy, l.Name, usedOf(before), used)})
	}
	out.OK()
	return nil
}

// parseUsed reads a usage that a limit can hold. A window may be overdrawn, and a bucket may not.
func parseUsed(word []byte, l *policy.Limit) (int64, error) {
	if l.Concurrent {
		return 0, errSetPlaces
	}
	most := l.Rule.Burst
	if l.Rule.Window {
		most = l.Rule.MaxCount()
	}
	used, isInteger := resp.ParseInt(word)
	if !isInteger || used < 0 || used > most {
		return 0, argv.ReplyError(fmt.Sprintf("ERR the usage under %s must be an integer from 0 to %d", l.Rule, most))
	}
	return used, nil
}
