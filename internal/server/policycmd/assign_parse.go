package policycmd

import (
	"fmt"

	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/rule/notation"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/resp"
)

const (
	errAssignSyntax = argv.ReplyError("ERR syntax error, want CL.ASSIGN id PLAN name | CYCLE day | LIMIT policy limit rule | " +
		"EXTRA policy limit amount | BLOCK | EXEMPT [EX seconds | EXAT unix-time], with the rule as one argument")
	errEnd         = argv.ReplyError("ERR invalid expire time in 'cl.assign' command: it must be seconds above 0, and end before the year 2200")
	errCycleEnd    = argv.ReplyError("ERR a cycle has no end: remove it with CL.UNASSIGN id CYCLE")
	errExtraAmount = argv.ReplyError("ERR the amount of an extra must be an integer that is not negative")

	// lastEndSeconds is early enough to catch a time in milliseconds.
	lastEndSeconds = 7_258_118_400
)

// parseSubject reads PLAN, CYCLE, LIMIT policy limit, EXTRA policy limit, BLOCK or EXEMPT. The subject is
// "" for anything else.
func parseSubject(words [][]byte) (subject string, rest [][]byte) {
	switch {
	case argv.Is(words[0], "PLAN"):
		return policy.PlanSubject, words[1:]
	case argv.Is(words[0], "CYCLE"):
		return policy.CycleSubject, words[1:]
	case argv.Is(words[0], "BLOCK"):
		return policy.BlockSubject, words[1:]
	case argv.Is(words[0], "EXEMPT"):
		return policy.ExemptSubject, words[1:]
	case argv.Is(words[0], "LIMIT") && len(words) >= 3:
		return policy.LimitSubject(words[1], words[2]), words[3:]
	case argv.Is(words[0], "EXTRA") && len(words) >= 3:
		return policy.ExtraSubject(words[1], words[2]), words[3:]
	}
	return "", nil
}

// parseAssignment reads the words after the identity, and checks them against the policy file. They are
// not those of an extra.
func (ed *edit) parseAssignment(words [][]byte) (a limitstate.Assignment, err error) {
	subject, rest := parseSubject(words)
	var value []byte
	if subject != policy.BlockSubject && subject != policy.ExemptSubject {
		if len(rest) == 0 {
			return a, errAssignSyntax
		}
		value, rest = rest[0], rest[1:]
	}
	a.Subject = []byte(subject)
	if a.EndMillis, err = parseEnd(rest, nowMillis(ed.engine)); err != nil {
		return a, err
	}
	switch {
	case subject == policy.PlanSubject:
		if a.Value = []byte(notation.Lower(string(value))); !ed.file.HasPlan(value) {
			err = ed.service.errUnknown("plan", value)
		}
	case argv.Is(words[0], "LIMIT"):
		a.Value, err = ed.parseOverride(words[1], words[2], string(value))
	case !ed.service.HasFile():
		err = errNoFile
	case subject == policy.CycleSubject && len(rest) > 0:
		err = errCycleEnd
	case subject == policy.CycleSubject:
		cycle, err := policy.ParseCycle(string(value))
		if a.Value = []byte(cycle); err != nil {
			return a, argv.ReplyError("ERR invalid cycle: " + err.Error())
		}
	}
	return a, err
}

// limitNamed returns a limit as it applies to the identity before the edit.
func (ed *edit) limitNamed(policyName, name []byte) (*policy.Limit, error) {
	p := ed.file.Policy(policyName)
	if p == nil {
		return nil, ed.service.errUnknown("policy", policyName)
	}
	l := ed.account.Resolver.InForce(ed.file.Set, p, []byte(notation.Lower(string(name))), ed.before, ed.engine.Now())
	if l == nil {
		return nil, ed.service.errUnknown("limit", name)
	}
	return l, nil
}

func (ed *edit) parseOverride(policyName, name []byte, text string) (value []byte, err error) {
	l, err := ed.limitNamed(policyName, name)
	if err != nil {
		return nil, err
	}
	rule, err := notation.ParseInPolicy(text)
	if err != nil {
		return nil, argv.ReplyError("ERR invalid rule: " + err.Error())
	}
	if rule.Concurrent != l.Concurrent {
		return nil, argv.ReplyError(fmt.Sprintf("ERR the limit %s %s is %s, and an override cannot change between a rate and requests in flight",
			l.Policy, l.Name, l.Rule))
	}
	if warning := notation.Warning(text); warning != "" {
		ed.service.log.Warning("CL.ASSIGN %s, limit %s %s: %s", describeCall(ed.call), l.Policy, l.Name, warning)
	}
	return []byte(rule.Stored()), nil
}

// parseExtra reads EXTRA policy limit amount [EX seconds | EXAT unix-time].
func (ed *edit) parseExtra(words [][]byte) (l *policy.Limit, t policy.TopUp, err error) {
	if len(words) < 4 {
		return nil, t, errAssignSyntax
	}
	if t.End, err = parseEnd(words[4:], nowMillis(ed.engine)); err != nil {
		return nil, t, err
	}
	if l, err = ed.limitNamed(words[1], words[2]); err != nil {
		return nil, t, err
	}
	amount, isInteger := resp.ParseRedisInt(words[3])
	t.Sum, t.IsAtTime = amount, len(words) > 4 && argv.Is(words[4], "EXAT")
	refuse := func(why string, args ...any) error {
		return argv.ReplyError(fmt.Sprintf("ERR the limit %s %s is %s, ", l.Policy, l.Name, l.Rule) + fmt.Sprintf(why, args...))
	}
	switch room := l.Rule.MaxCount() - l.Rule.Count; {
	case !isInteger || amount < 0:
		err = errExtraAmount
	case amount == 0 || t.End <= nowMillis(ed.engine): // it grants nothing, so any limit will do
	case l.Concurrent:
		err = refuse("which takes no extra: override it with LIMIT")
	case !l.Rule.Window:
		err = refuse("a bucket, which takes no extra: override it with LIMIT")
	case amount > room && !l.Rule.Unlimited:
		err = refuse("so an extra can be at most %d", room)
	case l.Rule.Calendar == nil && t.End == limitstate.Lasting:
		err = refuse("not a day, week, month or year, so an extra needs an end: add EX or EXAT")
	}
	return l, t, err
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
