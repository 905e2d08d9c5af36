package policy

// An Edit is the last change of the file that gave a line another counter. A caller's usage moves at its next call, and then
// counts as of the edit.
type Edit struct {
	Former *Limit // the line before it; nil: no such edit is known
	At     int64  // Unix ns
}

// Succeed tells the lines of a new Set, which nobody may use yet, how they differ from those of the Set that it replaces now.
func (s *Set) Succeed(old *Set, now int64) {
	for _, p := range s.Policies {
		was := old.policies[p.Name]
		if was == nil {
			continue
		}
		for _, l := range p.lines {
			switch before, _ := Named(was.under(l.Plan), []byte(l.Name)); {
			case before == nil:
			case before.KeySuffix == l.KeySuffix && before.Rule.NamesDay == l.Rule.NamesDay:
				l.Edit = before.Edit
			default:
				former := *before
				former.Edit = Edit{} // or each line would keep all its predecessors in memory
				l.Edit = Edit{Former: &former, At: now}
			}
		}
	}
}
