package policy

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/rule/notation"
)

// This file has the stored form of a Set. It is a policy file of the canonical lines, with the edits and the digest in comments:
//
//	api minute 60/1m # since 2027-01-10T07:53:08.5Z, formerly 100/1m
//	api month 1000/month
//	# digest 3f1c9a7e5b2d4c60

const (
	sinceMark    = " # since "
	formerlyMark = ", formerly "
	digestMark   = "# digest "
)

// Stored returns a text from which ParseStored makes the same lines and edits. It is "" for a Set without policies.
// Since each line spells out what it inherits, the text may exceed MaxFileBytes, but stays below 16 MiB.
func (s *Set) Stored() string {
	if len(s.Policies) == 0 {
		return ""
	}
	var text strings.Builder
	for _, p := range s.Policies {
		for _, l := range p.lines {
			text.WriteString(l.String())
			// A canonical line leaves the default out, but a plan's line would then inherit another mode.
			if replaced, _ := Named(p.Limits, []byte(l.Name)); replaced != nil && l.Fail == "local" && replaced.Fail != "local" {
				text.WriteString(" fail local")
			}
			if former := l.Edit.Former; former != nil {
				text.WriteString(sinceMark + time.Unix(0, l.Edit.At).UTC().Format(time.RFC3339Nano) + formerlyMark + former.Rule.Stored())
			}
			text.WriteByte('\n')
		}
	}
	return text.String() + digestMark + s.Digest + "\n"
}

// ParseStored reads the result of Stored, and refuses one that is cut off or has other limits. Errors begin with the name.
func ParseStored(name, text string) (*Set, error) {
	set, err := parse(name, text)
	if err != nil {
		return nil, err
	}
	if !strings.HasSuffix(text, digestMark+set.Digest+"\n") {
		return nil, fmt.Errorf("%s: the limits do not match the digest in the last line", name)
	}
	for line := range strings.Lines(text) {
		if limit, edit, hasEdit := strings.Cut(line, sinceMark); hasEdit {
			if err := set.restoreEdit(notation.Words(limit), strings.TrimSpace(edit)); err != nil {
				return nil, fmt.Errorf("%s: %.200q: %w", name, line, err)
			}
		}
	}
	return set, nil
}

// restoreEdit gives the line that has these words the edit that its comment describes.
func (s *Set) restoreEdit(words []string, edit string) error {
	var l *Limit
	if len(words) >= 2 {
		policy, plan, _ := strings.Cut(words[0], ":")
		if p := s.policies[policy]; p != nil {
			l, _ = Named(p.under(plan), []byte(words[1]))
		}
	}
	if l == nil {
		return errors.New("the edit is of no limit")
	}
	since, rule, _ := strings.Cut(edit, formerlyMark)
	at, err := time.Parse(time.RFC3339Nano, since)
	if err != nil {
		return err
	}
	former := *l
	if former.Rule, err = notation.ParseInPolicy(rule); err != nil {
		return err
	}
	former.complete()
	l.Edit = Edit{Former: &former, At: at.UnixNano()}
	return nil
}

// WithoutEdits returns a new Set of the same lines, which may succeed another.
func (s *Set) WithoutEdits() (*Set, error) {
	fresh, err := parse("the policies in force", s.Stored())
	if err != nil {
		return nil, err
	}
	fresh.Plans, fresh.Warnings = s.Plans, s.Warnings // their order and their line numbers are those of the file
	return fresh, nil
}
