package policy

// Removals names what old has and next lacks: policies, plans of a policy, and limits of a policy or of
// a plan, in the order of the old file. It does not name the parts of a policy or a plan that goes as a whole.
func Removals(old, next *Set) (removals []string) {
	for _, was := range old.Policies {
		is := next.policies[was.Name]
		if is == nil {
			removals = append(removals, "the policy "+was.Name)
			continue
		}
		isNamed := map[string]bool{} // plans
		for _, l := range was.lines {
			isPlanGone := l.Plan != "" && is.plans[l.Plan] == nil
			successor, _ := Named(is.under(l.Plan), []byte(l.Name))
			switch {
			case isPlanGone && !isNamed[l.Plan]:
				isNamed[l.Plan] = true
				removals = append(removals, "the plan "+l.owner())
			case isPlanGone:
			case successor == nil, successor.Plan != l.Plan: // a limit that the plan only inherits is not the plan's
				removals = append(removals, "the limit "+l.owner()+" "+l.Name)
			}
		}
	}
	return removals
}

// owner returns the first word of the limit's line.
func (l *Limit) owner() string {
	if l.Plan == "" {
		return l.Policy
	}
	return l.Policy + ":" + l.Plan
}
