package acl

import (
	"errors"
	"slices"
	"strings"
)

// This file keeps a file's user lines from silently cancelling a password. In Redis, the default user's line, or an
// ACL file without one, overrides requirepass. Here the default user of a file gets that password, unless the line
// has passwords of its own.
//
// A line that the server writes must have the hash of requirepass, or Redis and older releases would lock the user out.
// It has that hash twice, which means nothing to them. To us it marks a copy, which gives way when requirepass is edited.

var (
	// ErrRequirePass refuses a default user that would not accept requirepass.
	ErrRequirePass = errors.New("requirepass would have no effect, because this line gives the default user another password: " +
		"give both the same password, or remove one of them")
	errNoPassAfterPassword = errors.New("the password would have no effect, because the rule nopass follows it: remove one of them")
)

// settlePasswords completes the profile that the words of a file's line have made, or returns why a password would have
// no effect.
func (s *Store) settlePasswords(name string, p *profile, words []string) error {
	if p.noPassword && slices.ContainsFunc(words, AddsPassword) {
		return errNoPassAfterPassword
	}
	if name != DefaultUser || s.requirePass == nil {
		return nil
	}
	copies := repeatedHashes(words)
	p.passwords = slices.DeleteFunc(p.passwords, func(hash passwordHash) bool { return copies[hash] })
	if len(copies) > 0 || len(p.passwords) == 0 {
		p.addPassword(*s.requirePass)
		p.dropRepeats()
	}
	// A line with hashes alone may be what a server wrote after ACL SETUSER had revoked requirepass. Such a file must
	// load, and must not revive that password.
	isHandWritten := slices.ContainsFunc(words, func(word string) bool { return strings.HasPrefix(word, ">") })
	if isHandWritten && !slices.Contains(p.passwords, *s.requirePass) {
		return ErrRequirePass
	}
	return nil
}

// AddsPassword reports whether a rule gives its user a password.
func AddsPassword(rule string) bool {
	return strings.HasPrefix(rule, ">") || strings.HasPrefix(rule, "#")
}

// repeatedHashes returns the hashes that stand twice in a row.
func repeatedHashes(words []string) map[passwordHash]bool {
	repeated := map[passwordHash]bool{}
	for i := 1; i < len(words); i++ {
		if digits, isHash := strings.CutPrefix(words[i], "#"); isHash && words[i] == words[i-1] {
			hash, _ := parseHash(digits) // a faulty one is the rule's error
			repeated[hash] = true
		}
	}
	return repeated
}

// HasLostRequirePass reports whether requirepass is set, but is not among the default user's passwords.
func (s *Store) HasLostRequirePass() bool {
	s.changing.Lock()
	defer s.changing.Unlock()
	return s.requirePass != nil && !slices.Contains(s.Default().current.Load().passwords, *s.requirePass)
}

// MarkRequirePass marks the hash of requirepass as a copy, in the default user's line among lines of List.
func (s *Store) MarkRequirePass(lines []string) {
	s.changing.Lock()
	defer s.changing.Unlock()
	if s.requirePass != nil {
		markAsCopies(lines, func(digits string) bool { return digits == s.requirePass.String() })
	}
}

// MarkDefaultPasswords marks all of the default user's hashes, so that a later requirepass replaces them.
func MarkDefaultPasswords(lines []string) { markAsCopies(lines, func(string) bool { return true }) }

func markAsCopies(lines []string, isCopy func(digits string) bool) {
	i := slices.IndexFunc(lines, func(line string) bool { return NameIn(line) == DefaultUser })
	if i < 0 {
		return
	}
	words := strings.Split(lines[i], " ")
	for j, word := range words {
		if digits, isHash := strings.CutPrefix(word, "#"); isHash && isCopy(digits) {
			words[j] = word + " " + word
		}
	}
	lines[i] = strings.Join(words, " ")
}
