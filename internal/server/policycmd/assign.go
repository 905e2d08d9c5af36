package policycmd

import (
	"slices"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/resp"
)

const (
	errUnassignSyntax = argv.ReplyError("ERR syntax error, want CL.UNASSIGN id PLAN [LASTING] | CYCLE | LIMIT policy limit | " +
		"EXTRA policy limit | BLOCK | EXEMPT | ALL")
	errTooMany = argv.ReplyError("ERR an identity can have at most 64 assignments")
)

// Assign answers CL.ASSIGN. It replaces the lasting assignment of a subject or the temporary one, and
// leaves the other, so that a sync with a customer database does not undo what support has granted.
func (s *Service) Assign(call Call, out *resp.Writer) error {
	ed, err := s.edit(call)
	if err != nil {
		return err
	}
	if argv.Is(call.Args[2], "EXTRA") {
		err = ed.topUp(call.Args[2:])
	} else {
		err = ed.assign(call.Args[2:])
	}
	if err != nil {
		return err
	}
	commit := func() { _, err = ed.commit("CL.ASSIGN") }
	if argv.Is(call.Args[2], "BLOCK") {
		ed.engine.Treat(engine.Urgent, commit)
	} else {
		commit()
	}
	if err == nil {
		out.OK()
	}
	return err
}

// assign makes any assignment but an extra. An end in the past ends the temporary one that there is.
func (ed *edit) assign(words [][]byte) error {
	a, err := ed.parseAssignment(words)
	if err != nil {
		return err
	}
	if a.EndMillis > nowMillis(ed.engine) {
		ed.after = ed.before.With(a)
	} else {
		ed.after = ed.before.WithoutLike(a)
	}
	return nil
}

// topUp sets an extra. An end in the past changes nothing, since that is how the webhook of an earlier
// period looks when it is repeated.
func (ed *edit) topUp(words [][]byte) error {
	l, t, err := ed.parseExtra(words)
	if err != nil {
		return err
	}
	if err := ed.catchUp(part{policy: ed.file.Policy([]byte(l.Policy))}); err != nil { // so that it meets the running top-up
		return err
	}
	if l, t, err = ed.parseExtra(words); err != nil { // and the period that goes on
		return err
	}
	var ignored string
	switch {
	case t.End <= nowMillis(ed.engine):
		ignored = "The end that the command gives has passed, so it changes nothing."
	case t.Sum == 0:
		ed.after = ed.before.Without(policy.ExtraSubject(words[1], words[2]))
	default:
		ed.after, ignored = ed.account.TopUp(ed.before, l, t)
	}
	if ignored != "" {
		ed.service.log.Warning("CL.ASSIGN %s, extra %s %s: %s", describeCall(ed.call), l.Policy, l.Name, ignored)
	}
	return nil
}

// Unassign answers CL.UNASSIGN. It takes names that the file lacks, so that their assignments can go.
func (s *Service) Unassign(call Call, out *resp.Writer) error {
	all := len(call.Args) == 3 && argv.Is(call.Args[2], "ALL")
	subject, rest := parseSubject(call.Args[2:])
	onlyLasting := subject == policy.PlanSubject && len(rest) == 1 && argv.Is(rest[0], "LASTING")
	if !all && !onlyLasting && (subject == "" || len(rest) > 0) {
		return errUnassignSyntax
	}
	ed, err := s.edit(call)
	if err != nil {
		return err
	}
	switch {
	case all:
		ed.after = ed.before.OnlyUsageNotes()
	case onlyLasting:
		ed.after = ed.before.WithoutLike(limitstate.Assignment{Subject: []byte(subject), EndMillis: limitstate.Lasting})
	default:
		ed.after = ed.before.Without(subject)
	}
	changed, err := ed.commit("CL.UNASSIGN")
	if err == nil {
		out.Int(flag(changed))
	}
	return err
}

// An edit is a change of one identity's assignments, which takes effect at commit.
type edit struct {
	service       *Service
	call          Call
	engine        *engine.Engine
	account       policy.Account
	file          *loaded
	key           engine.Key
	before, after policy.Assignments
}

func (s *Service) edit(call Call) (ed *edit, err error) {
	e, w := s.on(&call.Key)
	ed = &edit{service: s, call: call, engine: e, file: s.current.Load()}
	ed.account = policy.Account{Resolver: &w.resolver, Set: ed.file.Set, Now: e.Now()}
	ed.key = s.shards.Key(call.Key.DB, policy.AppendPrefix(nil, call.Args[1]))
	if ed.before, err = readAssignments(e, &ed.key); ed.before.HasDueEnd(e.Now()) {
		return ed, ed.catchUp()
	}
	ed.after = slices.Clone(ed.before)
	return ed, err
}

// commit stores and logs the assignments, and reports whether any that people see has changed. It does
// neither if they stay the same, so repeating a command adds nothing to the AOF or to the server log.
func (ed *edit) commit(command string) (changed bool, err error) {
	before, _ := limitstate.EncodeAssignments(ed.before)
	if after, _ := limitstate.EncodeAssignments(ed.after); string(after) == string(before) {
		return false, nil
	}
	if _, fits := ed.after.Fit(); !fits {
		return false, errTooMany
	}
	ed.after, _ = ed.moveUsage().Fit() // only notes were added
	storeAssignments(ed.engine, ed.key, ed.after)
	changes := describeChanges(ed.before.WithoutNotes(), ed.after.WithoutNotes())
	if len(changes) > 0 {
		ed.service.record(command, ed.call, changes)
	}
	ed.warnOfExtras(command)
	return len(changes) > 0, nil
}

// warnOfExtras logs what the edit has begun to keep from a top-up.
func (ed *edit) warnOfExtras(command string) {
	for i := range ed.after {
		a := &ed.after[i]
		warning := ed.account.Warning(a, ed.after)
		if warning == "" {
			continue
		}
		if old := ed.before.Find(string(a.Subject)); old == nil || ed.account.Warning(old, ed.before) != warning {
			logAfterwards(ed.engine, ed.service.log.Warning, command+" "+describeCall(ed.call)+", "+describeSubject(a.Subject)+": "+warning)
		}
	}
}

// moveUsage brings the caller's counters to the rules that the edit gives it, and returns the assignments that go with them.
func (ed *edit) moveUsage() policy.Assignments {
	s := ed.service
	_, w := s.on(&ed.key)
	m := s.newMover(w, ed.file, &ed.key, ed.call.Args[1], ed.account.Stamp(ed.before, ed.after))
	m.moveAll(ed.before, ed.after, m.Now)
	return m.NoteEnds(m.Follow(m.as, nil))
}

// catchUp applies the changes that no command has made: the ends of temporary assignments, and edits of some policies.
func (ed *edit) catchUp(parts ...part) (err error) {
	_, w := ed.service.on(&ed.key)
	ed.service.begin(&w.check, ed.file, ed.key.DB, ed.call.Args[1])
	ed.before, err = ed.service.catchUpPolicies(w, ed.before, parts...)
	ed.after = slices.Clone(ed.before)
	return err
}

func flag(is bool) int64 {
	if is {
		return 1
	}
	return 0
}
