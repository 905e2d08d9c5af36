package acl

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/sys/textfile"
)

// This file finds the lines and words of users' definitions however an editor has saved them, and
// keeps passwords out of the errors about them.

// redacted stands for what may be a password.
const redacted = "(redacted)"

// Faults of lines that are written by hand.
var (
	errComment = errors.New("A comment needs a line of its own; after a username, # begins a password hash of 64 hexadecimal characters")
	errName    = errors.New("The username is joined to an invisible character, such as a no-break space")
)

// linesOf splits an ACL file into lines. A CR ends one, unless it seems to be part of a password.
func linesOf(content string) iter.Seq[textfile.Line] {
	return textfile.Lines(content, func(parts []string) bool {
		return isComment(parts[0]) || strings.TrimSpace(parts[0]) == "" || slices.ContainsFunc(parts[1:], func(part string) bool {
			words := textfile.Fields(part)
			return len(words) > 1 && (words[0] == "#" || strings.EqualFold(words[0], "user"))
		})
	})
}

func isComment(line string) bool { return strings.HasPrefix(strings.TrimLeft(line, " \t"), "#") }

// splitLine returns the name and the words after it, or false if the line does not define a user.
// Spaces and tabs separate words. Redis knows only spaces, so a tab in a password stays in it,
// unless all that follows in that word is rules.
func (s *Store) splitLine(line string) (name string, rules []string, ok bool) {
	var words []string
	for word := range strings.SplitSeq(line, " ") {
		parts := strings.FieldsFunc(word, func(r rune) bool { return r == '\t' })
		if isPassword(word) && (len(parts) == 1 || !s.areRules(parts[1:])) {
			parts = []string{word}
		}
		words = append(words, parts...)
	}
	if len(words) < 2 || !strings.EqualFold(words[0], "user") {
		return "", nil, false
	}
	// ACL SAVE writes the empty name as two spaces; in aligned columns a name follows them.
	if strings.HasPrefix(line, "user  ") && s.areRules(words[1:]) {
		return "", words[1:], true
	}
	return words[1], words[2:], true
}

func isPassword(rule string) bool {
	return strings.HasPrefix(rule, ">") || strings.HasPrefix(rule, "<")
}

// areRules says whether the words are valid rules for a new user.
func (s *Store) areRules(words []string) bool {
	rules, err := joinSelectors(words)
	return err == nil && s.applyAll(newProfile(s.catalogue, false), rules) == nil
}

// isJoined says whether an invisible character makes a name of what looks like a name and rules, or
// like the default user where no line defines that one. The user that was meant would not get its
// password. Saved lines pass: on or off follows the name, and the default user is among them.
func (s *Store) isJoined(name string, words []string, hasDefault bool) bool {
	seen := textfile.Fields(name)
	if len(seen) == 0 || seen[0] == name {
		return false
	}
	saved := len(words) > 0 && (words[0] == "on" || words[0] == "off")
	return seen[0] == DefaultUser && !hasDefault || !saved && len(seen) > 1 && s.areRules(seen[1:2])
}

// looksLikeComment says whether a word begins with # and is no attempt at a password's hash.
func looksLikeComment(word string) bool {
	const fewestDigits = 16 // more than any word of a language begins with
	rest, marked := strings.CutPrefix(word, "#")
	return marked && len(rest)-len(strings.TrimLeft(rest, "0123456789abcdefABCDEF")) < fewestDigits
}

// shownRule returns what an error may show of a wrong rule: nothing from where a password may begin,
// and nothing of a word that is no rule, which may be a password without its > or the rest of one.
func shownRule(rule string) string {
	if !restrictsDatabases(rule) && !assignsRoles(rule) && strings.IndexAny(rule, "+-~%&(") != 0 {
		return redacted
	}
	if i := strings.IndexAny(rule, "><#!"); i >= 0 {
		return rule[:i] + redacted
	}
	return rule
}

// strayWord describes a rule with a syntax error, which begins at words[i]. It shows the rule unless
// that may be a password without its >, or the rest of one that has a space in it.
func (s *Store) strayWord(words []string, i int, rule string) string {
	shown := shownRule(rule)
	if s.isMisspelledRule(rule) {
		shown = rule
	}
	if strings.HasPrefix(rule, "(") { // any word in it may be the stray one
		return fmt.Sprintf("a word that is no rule in the selector that begins at word %d after the name", i+1)
	}
	if shown == redacted || i > 0 && isPassword(words[i-1]) {
		return fmt.Sprintf("no rule in word %d after the name, which is not shown because it may be a password", i+1)
	}
	return fmt.Sprintf("'%s' in word %d after the name, which is no rule", shown, i+1)
}

// keywords are the rules that are plain words, and the word that begins a line.
var keywords = strings.Fields("user on off nopass resetpass reset clearselectors sanitize-payload skip-sanitize-payload " +
	"allcommands nocommands allkeys resetkeys allchannels resetchannels")

// isMisspelledRule says whether a word is a command or category without its +, a * without its ~,
// or a keyword with one letter added, missing or changed.
func (s *Store) isMisspelledRule(word string) bool {
	_, isCommand := s.catalogue.ID(word)
	_, isCategory := categoryOf(strings.TrimPrefix(word, "@"))
	return isCommand || isCategory || word == "*" || word == "@all" || slices.ContainsFunc(keywords, func(keyword string) bool {
		a, b := strings.ToLower(word), keyword
		for a != "" && b != "" && a[0] == b[0] {
			a, b = a[1:], b[1:]
		}
		for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
			a, b = a[:len(a)-1], b[:len(b)-1]
		}
		return len(a) <= 1 && len(b) <= 1
	})
}

// withoutPasswords returns the error of a line of redis.conf as the log may show it.
func withoutPasswords(err error, words []string) error {
	if unmatched, is := errors.AsType[*UnmatchedError](err); is {
		return &UnmatchedError{shownRule(unmatched.Start)}
	}
	wrong, is := errors.AsType[*RuleError](err)
	if !is {
		return err
	}
	shown := &RuleError{shownRule(wrong.Rule), wrong.Reason}
	if looksLikeComment(wrong.Rule) {
		shown.Reason = errComment
	}
	var hint string
	if i := slices.Index(words, wrong.Rule); i >= 0 && shown.Rule != wrong.Rule {
		hint = fmt.Sprintf(" (word %d after the name)", i+1)
	}
	if invisible := textfile.Invisible(wrong.Rule); invisible != "" {
		hint += "; the rule has " + invisible
	}
	return fmt.Errorf("%w%s", shown, hint)
}

// HidePasswords returns an error of SetUser, with these words, without anything that may be a password.
func (s *Store) HidePasswords(err error, words []string) error {
	if unmatched, is := errors.AsType[*UnmatchedError](err); is {
		return &UnmatchedError{shownRule(unmatched.Start)}
	}
	wrong, is := errors.AsType[*RuleError](err)
	if !is || s.isMisspelledRule(wrong.Rule) || shownRule(wrong.Rule) == wrong.Rule {
		return err
	}
	shown := shownRule(wrong.Rule)
	if i := slices.Index(words, wrong.Rule); i >= 0 && shown == redacted {
		shown = fmt.Sprintf("(word %d after the name)", i+1)
	}
	return &RuleError{shown, wrong.Reason}
}
