package policy

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/rule/notation"
	"github.com/cellserver/cellserver/internal/sys/textfile"
)

const (
	// MaxFileBytes and maxLines bound the time and memory of a load, and the number of metrics.
	MaxFileBytes = 4 << 20
	maxLines     = 20_000
	// maxLimits is how many names the limits of one policy may have. Four such policies fit one call.
	maxLimits = 16
	// maxPlans is per policy. CL.RESET looks for the counters of each.
	maxPlans     = 256
	maxNameBytes = 64
)

// Parse reads a policy file. An error, like a warning, begins with the file's name and the line.
func Parse(name, content string) (*Set, error) {
	if len(content) > MaxFileBytes {
		return nil, fmt.Errorf("%s: the file is larger than 4 MiB", name)
	}
	return parse(name, content)
}

func parse(name, content string) (*Set, error) {
	content, err := textfile.Decode(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	f := file{name: name, numbers: map[*Limit]int{}, set: &Set{policies: map[string]*Policy{}, plans: map[string]bool{}}}
	lastLine := 0
	for line := range textfile.Lines(content, func([]string) bool { return true }) {
		lastLine = line.Number
		text, _, _ := strings.Cut(line.Text, "#")
		words := notation.Words(text)
		if len(words) == 0 {
			continue
		}
		l, warning, err := parseLine(words)
		if err == nil {
			err = f.add(l, line.Number)
		} else if cause := cmp.Or(textfile.Invisible(text), textfile.StrayByte(text)); cause != "" {
			err = fmt.Errorf("%w (%s)", err, cause)
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", name, line.Number, err)
		}
		f.warn(line.Number, warning)
	}
	if len(f.set.Policies) == 0 {
		return nil, fmt.Errorf("%s: the file has no policy", name)
	}
	f.warnOfDroppedBans()
	for _, p := range f.set.Policies {
		if err := f.complete(p); err != nil {
			return nil, err
		}
	}
	if !strings.HasSuffix(content, "\n") && !strings.HasSuffix(content, "\r") {
		f.warn(lastLine, "the file does not end with a newline, so it may be cut off")
	}
	sum := sha256.Sum256([]byte(strings.Join(f.set.Lines, "\n")))
	f.set.Digest = fmt.Sprintf("%x", sum[:8])
	return f.set, nil
}

// parseLine reads policy[:plan] limit rule [option ...]. It leaves Fail empty unless the line has it.
// The warning may be "".
func parseLine(words []string) (l *Limit, warning string, err error) {
	if len(words) < 3 || lacksName(words[1:]) {
		return nil, "", errors.New("a line needs a policy, a limit's name and a rule, as in: api minute 100/1m")
	}
	l = &Limit{Name: notation.Lower(words[1])}
	var hasPlan bool
	l.Policy, l.Plan, hasPlan = strings.Cut(notation.Lower(words[0]), ":")
	err = cmp.Or(checkName("policy", l.Policy), checkName("limit", l.Name))
	if hasPlan {
		err = cmp.Or(err, checkName("plan", l.Plan))
	}
	if err != nil {
		return nil, "", err
	}
	rule, options := cutAtOption(words[2:])
	if l.Rule, err = notation.ParseInPolicy(rule); err != nil {
		return nil, "", err
	}
	return l, notation.Warning(rule), l.setOptions(options)
}

// cutAtOption joins the words before the first option, and returns the others.
func cutAtOption(words []string) (text string, options []string) {
	end := 0
	for end < len(words) && !slices.Contains([]string{"ban", "shadow", "fail", "lease"}, notation.Lower(words[end])) {
		end++
	}
	return strings.Join(words[:end], " "), words[end:]
}

// lacksName reports whether a rule, such as 200 per day, begins in the place of the limit's name.
func lacksName(words []string) bool {
	if strings.Contains(words[0], "/") {
		return true
	}
	if c := words[0][0]; (c < '0' || c > '9') && notation.Lower(words[0]) != "unlimited" {
		return false // which spares most lines the parser's search for a hint
	}
	text, _ := cutAtOption(words)
	_, err := notation.ParseInPolicy(text)
	return err == nil
}

func checkName(what, name string) error {
	if name == "" || len(name) > maxNameBytes || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789_.-") != "" {
		return fmt.Errorf("the name of a %s is 1 to 64 of a-z, 0-9, '_', '.' and '-', not %.70q", what, name)
	}
	return nil
}

func (l *Limit) setOptions(words []string) (err error) {
	for len(words) > 0 {
		option, value, used := notation.Lower(words[0]), "", 2
		if len(words) > 1 {
			value = words[1]
		}
		switch {
		case option == "shadow" && !l.Shadow:
			l.Shadow, used = true, 1
		case option == "ban" && l.Ban == 0:
			length, rest := cutAtOption(words[1:]) // it may have two words, as 15 minutes has
			if l.Ban, err = notation.ParseDuration(length); err != nil {
				return fmt.Errorf("the length of a ban %w", err)
			}
			used = len(words) - len(rest)
		case option == "lease" && !l.Rule.Concurrent:
			return errors.New("only a limit such as 5 concurrent has a lease")
		case option == "lease" && l.Lease == 0:
			length, rest := cutAtOption(words[1:])
			if l.Lease, err = notation.ParseDuration(length); err != nil {
				return fmt.Errorf("the length of a lease %w", err)
			}
			used = len(words) - len(rest)
		case option == "fail" && l.Fail == "":
			if l.Fail = notation.Lower(value); l.Fail != "local" && l.Fail != "open" && l.Fail != "closed" {
				return fmt.Errorf("fail must be followed by local, open or closed, not %.40q", value)
			}
		default:
			return fmt.Errorf("unexpected %.40q: after the rule come ban, shadow, fail and lease, once each", words[0])
		}
		words = words[used:]
	}
	if l.Shadow && l.Ban > 0 {
		return errors.New("a shadow limit refuses nobody, so it cannot have a ban")
	}
	return nil
}

// A file is a Set while it is being read.
type file struct {
	name    string
	set     *Set
	numbers map[*Limit]int // of the lines
}

// warn notes the warnings about a line, except empty ones.
func (f *file) warn(number int, warnings ...string) {
	for _, warning := range warnings {
		if warning != "" {
			f.set.Warnings = append(f.set.Warnings, fmt.Sprintf("%s:%d: %s", f.name, number, warning))
		}
	}
}

func (f *file) add(l *Limit, number int) error {
	s := f.set
	p := s.policies[l.Policy]
	if p == nil {
		p = &Policy{Name: l.Policy, NameBytes: []byte(l.Policy), Concurrent: l.Rule.Concurrent, plans: map[string][]*Limit{}}
		s.policies[p.Name], s.Policies = p, append(s.Policies, p)
	}
	siblings := p.Limits
	if l.Plan != "" {
		siblings = p.plans[l.Plan]
	}
	if twin, _ := Named(siblings, []byte(l.Name)); twin != nil {
		return fmt.Errorf("the limit %s is in line %d already", l.Name, f.numbers[twin])
	}
	if siblings = append(siblings, l); l.Plan == "" {
		p.Limits = siblings
	} else if p.plans[l.Plan] = siblings; !s.plans[l.Plan] {
		s.plans[l.Plan], s.Plans = true, append(s.Plans, l.Plan)
	}
	if namesake, _ := Named(p.lines, []byte(l.Name)); namesake != nil {
		l.Index = namesake.Index
	} else {
		l.Index, s.Names = len(s.Names), append(s.Names, Name{l.Policy, l.Name})
		p.names++
	}
	p.lines, f.numbers[l] = append(p.lines, l), number
	switch {
	case l.Rule.Concurrent != p.Concurrent:
		return fmt.Errorf("the policy %s would limit both a rate and requests in flight, with line %d: give concurrent a policy of its own",
			p.Name, f.numbers[p.lines[0]])
	case len(f.numbers) > maxLines:
		return errors.New("the file has more than 20,000 limits")
	case p.names > maxLimits:
		return fmt.Errorf("the policy %s has more than 16 limits", p.Name)
	case len(p.plans) > maxPlans:
		return fmt.Errorf("the policy %s has more than 256 plans", p.Name)
	}
	return nil
}

// complete gives the plans of a policy what they inherit, once all its lines are known.
func (f *file) complete(p *Policy) error {
	if len(p.Limits) == 0 {
		return fmt.Errorf("%s:%d: the policy %s needs a line without a plan, for callers who have none",
			f.name, f.numbers[p.lines[0]], p.Name)
	}
	for _, l := range p.lines {
		replaced, _ := Named(p.Limits, []byte(l.Name))
		if replaced != nil {
			l.Fail, l.Lease = cmp.Or(l.Fail, replaced.Fail), cmp.Or(l.Lease, replaced.Lease)
		}
		if l.Fail = cmp.Or(l.Fail, "local"); p.Concurrent {
			l.Lease = cmp.Or(l.Lease, defaultLease)
		}
		if l.Ban > 0 {
			p.BanSuffix = ":" + p.Name + ":ban"
		}
		f.warn(f.numbers[l], l.doubt(replaced), l.shadowWarning(replaced))
		l.complete()
		f.set.Lines = append(f.set.Lines, l.String())
		f.set.HasCalendar = f.set.HasCalendar || l.Rule.Calendar != nil
	}
	for name, own := range p.plans {
		limits := slices.Clone(p.Limits)
		for _, l := range own {
			limits = replace(limits, l)
		}
		p.plans[name] = limits
	}
	p.findMemory()
	return nil
}

// replace puts a limit in the place of its namesake, or else at the end.
func replace(limits []*Limit, l *Limit) []*Limit {
	if i := slices.IndexFunc(limits, func(old *Limit) bool { return old.Name == l.Name }); i >= 0 {
		limits[i] = l
		return limits
	}
	return append(limits, l)
}

// doubt returns why a limit may be a mistake, given the policy's own limit of that name, or "".
func (l *Limit) doubt(replaced *Limit) string {
	if replaced == nil {
		return fmt.Sprintf("the policy %s has no limit %s to replace, so the plan %s adds one", l.Policy, l.Name, l.Plan)
	}
	switch {
	case replaced.Rule.Window && !l.Rule.Window:
		return fmt.Sprintf("%s is a bucket, unlike %s, so a change of plan starts a new count", l.Rule.Stored(), replaced.Rule.Stored())
	case l.Rule.Unlimited && l.Ban > 0 && (l == replaced || replaced.Ban == 0): // a plan may repeat a ban
		return "an unlimited rule refuses nobody, so its ban applies only under an override"
	}
	return ""
}

// warnOfDroppedBans names each plan's line that lacks the ban of the line that it replaces. These warnings
// come before all others, since the server log shows only the first ones.
func (f *file) warnOfDroppedBans() {
	others := f.set.Warnings
	f.set.Warnings = nil
	for _, p := range f.set.Policies {
		for _, l := range p.lines {
			if replaced, _ := Named(p.Limits, []byte(l.Name)); replaced != nil && replaced.Ban > 0 && l.Ban == 0 {
				f.warn(f.numbers[l], l.droppedBanWarning(replaced))
			}
		}
	}
	f.set.Warnings = append(f.set.Warnings, others...)
}

func (l *Limit) droppedBanWarning(replaced *Limit) string {
	warning := fmt.Sprintf("the plan %s has no ban, unlike the limit that it replaces", l.Plan)
	if l.Shadow { // such a line cannot have one
		return warning
	}
	return warning + ": to keep it, add ban " + notation.FormatDuration(replaced.Ban) + " to this line"
}

// shadowWarning is apart from doubt so that no other warning hides it: a plan does not inherit shadow,
// and so a trial would refuse just the paying callers.
func (l *Limit) shadowWarning(replaced *Limit) string {
	if replaced == nil || !replaced.Shadow || l.Shadow || l.Rule.Unlimited {
		return ""
	}
	return fmt.Sprintf("the plan %s enforces the limit %s, which is otherwise in shadow: for a trial, add shadow to this line too", l.Plan, l.Name)
}
