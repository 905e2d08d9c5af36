package policycmd

import (
	"bytes"
	"slices"

	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/limitstate"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/resp"
	"github.com/cellserver/cellserver/server/internal/argv"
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
	a, err := ed.parseAssignment(call.Args[2:])
	if err != nil {
		return err
	}
	ed.after = slices.DeleteFunc(ed.after, func(old limitstate.Assignment) bool { return takesPlaceOf(a, old) })
	if a.EndMillis > nowMillis(ed.engine) {
		ed.after = append(ed.after, a)
	}
	if _, err = ed.commit("CL.ASSIGN"); err == nil {
		out.OK()
	}
	return err
}

// takesPlaceOf reports whether two assignments have one subject, and are both lasting or both temporary.
func takesPlaceOf(a, b limitstate.Assignment) bool {
	return bytes.Equal(a.Subject, b.Subject) && (a.EndMillis == limitstate.Lasting) == (b.EndMillis == limitstate.Lasting)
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
	ed.after = slices.DeleteFunc(ed.after, func(old limitstate.Assignment) bool {
		return all || string(old.Subject) == subject && (!onlyLasting || old.EndMillis == limitstate.Lasting)
	})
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
	resolver      *policy.Resolver
	file          *loaded
	key           engine.Key
	before, after policy.Assignments
}

func (s *Service) edit(call Call) (ed edit, err error) {
	e, w := s.on(&call.Key)
	ed = edit{service: s, call: call, engine: e, resolver: &w.resolver, file: s.current.Load()}
	ed.key = s.shards.Key(call.Key.DB, policy.AppendPrefix(nil, call.Args[1]))
	ed.before, err = w.decode(bytes.Clone(e.PeekString(&ed.key)), e) // a copy outlasts the write, for the log
	ed.after = slices.Clone(ed.before)
	return ed, err
}

// commit stores and logs the assignments. It does neither if they stay the same, so repeating a command
// adds nothing to the AOF or to the server log.
func (ed *edit) commit(command string) (changed bool, err error) {
	if len(ed.after) > limitstate.MaxAssignments {
		return false, errTooMany
	}
	limitstate.SortAssignments(ed.after)
	ed.moveExtras()
	before, _ := limitstate.EncodeAssignments(ed.before)
	switch after, endMillis := limitstate.EncodeAssignments(ed.after); {
	case string(after) == string(before):
		return false, nil
	case len(ed.after) == 0:
		ed.engine.Delete(ed.key)
	case endMillis == limitstate.Lasting:
		ed.engine.StoreVerbatim(ed.key, after, engine.NoExpiry)
	default:
		ed.engine.StoreVerbatim(ed.key, after, endMillis)
	}
	ed.service.record(command, ed.call, describeChanges(ed.before, ed.after))
	return true, nil
}

// moveExtras gives an extra the end of the new month if the edit has moved its limit's billing day. With
// the old end it would be granted in two months, or vanish in the middle of one.
func (ed *edit) moveExtras() {
	for i := range ed.after {
		a := &ed.after[i]
		policyName, name, isExtra := policy.ToppedUp(a.Subject)
		if !isExtra {
			continue
		}
		p := ed.file.Policy(policyName)
		if from, to := ed.monthOf(p, name, ed.before), ed.monthOf(p, name, ed.after); from != nil && to != nil && from.String() != to.String() {
			a.EndMillis = min(policy.GivenEnd(a.Value), ed.endOf(to))
		}
	}
}

// monthOf returns the calendar of a limit under these assignments, or nil unless that is a month. p may
// be nil.
func (ed *edit) monthOf(p *policy.Policy, name []byte, as policy.Assignments) *gcra.Calendar {
	if p == nil {
		return nil
	}
	if l := ed.resolver.InForce(ed.file.Set, p, name, as, ed.engine.Now()); l != nil && l.Rule.Calendar != nil && l.Rule.Calendar.Period == gcra.Month {
		return l.Rule.Calendar
	}
	return nil
}

// endOf returns the end of a calendar's running period, in Unix ms.
func (ed *edit) endOf(c *gcra.Calendar) int64 { return c.End(ed.engine.Now()) / nanosPerMilli }

func flag(is bool) int64 {
	if is {
		return 1
	}
	return 0
}
