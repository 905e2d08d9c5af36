package policycmd

import (
	"slices"

	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/internal/limitstate"
	"github.com/cellserver/cellserver/internal/notation"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/resp"
	"github.com/cellserver/cellserver/server/internal/argv"
)

const (
	errAssignSyntax = argv.ReplyError("ERR syntax error, want CL.ASSIGN id PLAN name | LIMIT policy limit rule | BLOCK | EXEMPT " +
		"[EX seconds | EXAT unix-time], with the rule as one argument")
	errUnassignSyntax = argv.ReplyError("ERR syntax error, want CL.UNASSIGN id PLAN | LIMIT policy limit | BLOCK | EXEMPT")
	errEnd            = argv.ReplyError("ERR invalid expire time in 'cl.assign' command: it must be seconds above 0, and end before the year 2200")
	errTooMany        = argv.ReplyError("ERR an identity can have at most 64 assignments")

	// lastEndSeconds is early enough to catch a time in milliseconds.
	lastEndSeconds = 7_258_118_400
)

// Assign answers CL.ASSIGN. It replaces the lasting assignment of a subject or the temporary one, and
// leaves the other, so that a sync with a customer database does not undo what support has granted.
func (s *Service) Assign(call Call, out *resp.Writer) error {
	e, w := s.on(&call.Key)
	a, options, err := s.parseAssignment(call.Args[2:])
	if err == nil {
		a.EndMillis, err = parseEnd(options, nowMillis(e))
	}
	if err != nil {
		return err
	}
	_, err = s.change(e, w, call, func(as policy.Assignments) policy.Assignments {
		as = slices.DeleteFunc(as, func(old limitstate.Assignment) bool {
			return string(old.Subject) == string(a.Subject) && (old.EndMillis == limitstate.Lasting) == (a.EndMillis == limitstate.Lasting)
		})
		if a.EndMillis > nowMillis(e) {
			as = append(as, a)
		}
		return as
	})
	if err == nil {
		out.OK()
	}
	return err
}

// Unassign answers CL.UNASSIGN. It takes names that the file lacks, so that their assignments can go.
func (s *Service) Unassign(call Call, out *resp.Writer) error {
	e, w := s.on(&call.Key)
	subject, rest := parseSubject(call.Args[2:])
	if subject == "" || len(rest) > 0 {
		return errUnassignSyntax
	}
	changed, err := s.change(e, w, call, func(as policy.Assignments) policy.Assignments {
		return slices.DeleteFunc(as, func(old limitstate.Assignment) bool { return string(old.Subject) == subject })
	})
	if err == nil {
		out.Int(flag(changed))
	}
	return err
}

// change edits an identity's assignments. It writes nothing if they stay the same, so repeating a
// command adds nothing to the AOF.
func (s *Service) change(e *engine.Engine, w *worker, call Call, edit func(policy.Assignments) policy.Assignments) (changed bool, err error) {
	key := s.shards.Key(call.Key.DB, policy.AppendPrefix(nil, call.Args[1]))
	as, err := w.decode(e.PeekString(&key), e)
	if err != nil {
		return false, err
	}
	before, _ := limitstate.EncodeAssignments(as)
	if as = edit(as); len(as) > limitstate.MaxAssignments {
		return false, errTooMany
	}
	switch after, endMillis := limitstate.EncodeAssignments(as); {
	case string(after) == string(before):
		return false, nil
	case len(as) == 0:
		e.Delete(key)
	case endMillis == limitstate.Lasting:
		e.StoreVerbatim(key, after, engine.NoExpiry)
	default:
		e.StoreVerbatim(key, after, endMillis)
	}
	return true, nil
}

// parseSubject reads PLAN, LIMIT policy limit, BLOCK or EXEMPT. The subject is "" for anything else.
func parseSubject(words [][]byte) (subject string, rest [][]byte) {
	switch {
	case argv.Is(words[0], "PLAN"):
		return policy.PlanSubject, words[1:]
	case argv.Is(words[0], "BLOCK"):
		return policy.BlockSubject, words[1:]
	case argv.Is(words[0], "EXEMPT"):
		return policy.ExemptSubject, words[1:]
	case argv.Is(words[0], "LIMIT") && len(words) >= 3:
		return policy.LimitSubject(words[1], words[2]), words[3:]
	}
	return "", nil
}

// parseAssignment reads a subject and its value, and checks them against the policy file.
func (s *Service) parseAssignment(words [][]byte) (a limitstate.Assignment, rest [][]byte, err error) {
	set := s.current.Load()
	subject, rest := parseSubject(words)
	a.Subject = []byte(subject)
	switch {
	case subject == policy.BlockSubject, subject == policy.ExemptSubject:
		if !s.HasFile() {
			err = errNoFile
		}
		return a, rest, err
	case len(rest) == 0:
		return a, nil, errAssignSyntax
	case subject == policy.PlanSubject:
		if !set.HasPlan(rest[0]) {
			return a, nil, s.errUnknown("plan", rest[0])
		}
		a.Value = []byte(notation.Lower(string(rest[0])))
		return a, rest[1:], nil
	}
	p := set.Policy(words[1])
	if p == nil {
		return a, nil, s.errUnknown("policy", words[1])
	}
	if l, _ := policy.Named(p.Lines(), []byte(notation.Lower(string(words[2])))); l == nil {
		return a, nil, s.errUnknown("limit", words[2])
	}
	rule, err := notation.Parse(string(rest[0]))
	if err != nil {
		return a, nil, argv.ReplyError("ERR invalid rule: " + err.Error())
	}
	a.Value = []byte(rule.String())
	return a, rest[1:], nil
}

// parseEnd reads [EX seconds | EXAT unix-time].
func parseEnd(options [][]byte, nowMillis int64) (endMillis int64, err error) {
	if len(options) == 0 {
		return limitstate.Lasting, nil
	}
	isRelative := argv.Is(options[0], "EX")
	if len(options) != 2 || !isRelative && !argv.Is(options[0], "EXAT") {
		return 0, errAssignSyntax
	}
	seconds, isInteger := resp.ParseRedisInt(options[1])
	if !isInteger {
		return 0, argv.ErrNotInteger
	}
	if endMillis = min(seconds, lastEndSeconds) * 1000; isRelative {
		endMillis += nowMillis
	}
	if seconds <= 0 || endMillis >= lastEndSeconds*1000 {
		return 0, errEnd
	}
	return endMillis, nil
}

// Reset answers CL.RESET id [policy]. It removes the counters of every plan and override, so that a
// later change of plan brings no usage back.
func (s *Service) Reset(call Call, out *resp.Writer) error {
	if len(call.Args) > 3 {
		return argv.ErrSyntax
	}
	e, w := s.on(&call.Key)
	c := &w.check
	as, parts, err := s.openEach(e, w, call)
	if err != nil {
		return err
	}
	var removed int64
	remove := func(suffix string) {
		c.keyBytes = c.keyBytes[:len(c.key.Bytes)]
		removed += flag(e.Delete(s.keyOf(c, suffix)))
	}
	for _, each := range parts {
		p := each.policy
		for _, l := range p.Lines() {
			remove(l.KeySuffix)
		}
		for _, a := range as {
			if name, limit, isOverride := policy.Overridden(a.Subject); isOverride && string(name) == p.Name {
				if l := w.resolver.Override(p, nil, limit, a.Value); l != nil {
					remove(l.KeySuffix)
				}
			}
		}
		if p.BanSuffix != "" {
			remove(p.BanSuffix)
		}
	}
	out.Int(removed)
	return nil
}

// openEach begins CL.USAGE or CL.RESET in the worker's Check. It returns the identity's assignments,
// which stay valid, and a part for each policy that the call names, or for all if it names none.
func (s *Service) openEach(e *engine.Engine, w *worker, call Call) (as policy.Assignments, parts []part, err error) {
	c := &w.check
	s.begin(c, &call.Key, call.Args[1])
	for _, word := range call.Args[2:] {
		if err := s.addPart(c, word, 1); err != nil {
			return nil, nil, err
		}
	}
	parts = slices.Clone(c.parts)
	for i := 0; len(c.parts) == 0 && i < len(c.file.Policies); i++ {
		parts = append(parts, part{policy: c.file.Policies[i], quantity: 1})
	}
	as, err = limitstate.DecodeAssignments(nil, slices.Clone(e.PeekString(&c.key)), nowMillis(e))
	if err != nil {
		return nil, nil, errAssignments
	}
	return as, parts, nil
}

func flag(is bool) int64 { return int64(digit(is) - '0') }
