package aclcmd

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/resp"
)

// This file decides what CONFIG REWRITE writes about users and passwords. The result starts a server with the same
// passwords, and an edit of requirepass or of password-dir then has its effect.

// ForRewrite returns the configuration and the user lines to write. With an ACL file, the lines are nil.
//
// inPasswordDir reports whether password-dir has given a user the password of that hash. Those are left out, since a
// copy would outlive its file.
func (u *Users) ForRewrite(current *config.Config, inPasswordDir func(user, hash string) bool) (*config.Config, []string, error) {
	c := current.Clone()
	if inPasswordDir(cmp.Or(c.MasterUser, acl.DefaultUser), acl.Hash(c.MasterAuth)) {
		c.MasterAuth = ""
	}
	if c.ACLFile != "" { // even a revoked requirepass stays, because the file may have no other password
		return c, nil, u.checkACLFile(c)
	}
	isRevoked := u.Store.HasLostRequirePass()
	if isRevoked || inPasswordDir(acl.DefaultUser, acl.Hash(c.RequirePass)) {
		c.RequirePass = ""
	}
	files := config.Default()
	if _, err := os.Stat(c.File); err == nil { // Rewrite reports a missing file
		if err := files.Load([]string{c.File}, nil); err != nil {
			return nil, nil, err
		}
	}
	lines, err := u.linesOfMainFile(c, files.Users, inPasswordDir)
	if err != nil {
		return nil, nil, err
	}
	switch {
	case c.RequirePass != "" && c.PasswordDir == "" && slices.ContainsFunc(lines, plainDefault.MatchString):
		lines = slices.DeleteFunc(lines, plainDefault.MatchString)
	case c.RequirePass != "":
		u.Store.MarkRequirePass(lines)
	case isRevoked && current.RequirePass != files.RequirePass:
		// The revoked password is on the command line. It will be there at the next start, and must not replace these.
	default:
		acl.MarkDefaultPasswords(lines)
	}
	for i, line := range lines {
		lines[i] = quoteRules(line)
	}
	return c, lines, nil
}

// plainDefault matches the line of the default user that requirepass alone makes.
var plainDefault = regexp.MustCompile(`^user default on (sanitize-payload )?#\w+ ~\* &\* \+@all$`)

// checkACLFile returns an error if the ACL file would refuse the configuration's requirepass at the next start.
func (u *Users) checkACLFile(c *config.Config) error {
	if c.RequirePass == "" {
		return nil
	}
	if _, err := u.Store.Clone().Load(c.Path(c.ACLFile)); errors.Is(err, acl.ErrRequirePass) {
		return errors.New("the ACL file gives the default user another password than requirepass: run ACL SAVE first")
	}
	return nil
}

// linesOfMainFile returns the lines of ACL LIST without the users that an included file defines, because a second
// definition would stop the next start. If one of them has changed, the main file cannot say so, and that is an error.
func (u *Users) linesOfMainFile(c *config.Config, inFiles []config.Line, inPasswordDir func(user, hash string) bool) ([]string, error) {
	included := acl.NewStore(u.Store.Catalogue())
	elsewhere := slices.DeleteFunc(inFiles, func(line config.Line) bool { return line.Source.File == c.File })
	if err := DefineUsers(included, c, elsewhere); err != nil {
		return nil, err
	}
	lines := withoutHashes(u.Store.List(), inPasswordDir)
	left, defined := byName(lines), byName(withoutHashes(included.List(), inPasswordDir))
	for _, line := range elsewhere {
		name := line.Words[1]
		if left[name] != defined[name] {
			return nil, fmt.Errorf("user %s has changed, and is defined in %s: edit or remove that line first", name, line.Source)
		}
		delete(left, name)
	}
	return slices.DeleteFunc(lines, func(line string) bool { return left[acl.NameIn(line)] == "" }), nil
}

// withoutHashes removes some passwords from the lines of ACL LIST.
func withoutHashes(lines []string, isRemoved func(user, hash string) bool) []string {
	for i, line := range lines {
		words := strings.Split(line, " ")
		rules := slices.DeleteFunc(words[2:], func(rule string) bool {
			hash, isHash := strings.CutPrefix(rule, "#")
			return isHash && isRemoved(words[1], hash)
		})
		lines[i] = strings.Join(words[:2+len(rules)], " ")
	}
	return lines
}

// byName returns the lines of ACL LIST by their users' names.
func byName(list []string) map[string]string {
	lines := make(map[string]string, len(list))
	for _, line := range list {
		lines[acl.NameIn(line)] = line
	}
	return lines
}

// quoteRules turns a line of ACL LIST into one of redis.conf, where quotes are special and an empty
// name needs them.
func quoteRules(line string) string {
	words := strings.Split(line, " ")
	for i, word := range words {
		if word == "" || strings.ContainsAny(word, `"'`) {
			words[i] = resp.Quote(word)
		}
	}
	return strings.Join(words, " ")
}
