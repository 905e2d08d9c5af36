package policy

import "github.com/cellserver/cellserver/internal/rule/notation"

// Succeed tells the lines of a new Set, which nobody may use yet, how they differ from those of the Set that it replaces now.
// A caller's usage moves at its next call, and then counts as of this time, in Unix ns.
func (s *Set) Succeed(old *Set, now int64) {
	for _, p := range s.Policies {
		was := old.policies[p.Name]
		for _, l := range p.lines {
			l.Since = now
			if was == nil {
				continue
			}
			before, _ := Named(was.under(l.Plan), []byte(l.Name))
			if before == nil || before.KeySuffix != l.KeySuffix || before.Rule.NamesDay != l.Rule.NamesDay {
				continue
			}
			l.Since, l.Cut = before.Since, before.Cut
			if isBucket := !l.Rule.Window && !l.Concurrent; isBucket && l.Rule.Burst < before.Rule.Burst && l.Rule.Count > 0 {
				l.Cut = Cut{At: now, Until: max(before.Cut.Until, now+refillNanos(before.Rule))}
			}
			p.CutUntil = max(p.CutUntil, l.Cut.Until)
		}
	}
}

// A Cut is an edit of the file that has lowered a bucket's burst and kept its rate, and so its key. Its times are Unix ns.
type Cut struct {
	At    int64
	Until int64 // when a bucket that was empty before the edit has refilled
}

func refillNanos(r notation.Rule) int64 {
	return int64(float64(r.Burst) * float64(r.Period) / float64(r.Count))
}
