package aclcmd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/sys/bounded"
	"github.com/cellserver/cellserver/internal/sys/textfile"
)

// This file loads users, and warns of users that may not be what their files meant.

// tabAfterPassword matches where package acl may take a tab for part of a password.
var tabAfterPassword = regexp.MustCompile(` >[^ ]*\t`)

// openDefault matches the line of ACL LIST for a default user that may run all commands, or all but some.
var openDefault = regexp.MustCompile(`^user default .* \+@all( |$)`)

// LostRequirePass is the warning for users that have just been loaded, and of which HasLostRequirePass is true.
const LostRequirePass = "requirepass has no effect, because the line 'user default' has the hash of another password. " +
	"To use requirepass, remove the rules that begin with # from that line. Otherwise, remove requirepass"

// warnOfUsers logs what is valid in the users just loaded, but probably a mistake.
func (u *Users) warnOfUsers(c *config.Config) {
	users := u.Store.List()
	// A line for the default user alone shows no wish for logins, since CONFIG REWRITE always writes one.
	expectsLogins := c.ACLFile != "" || (len(c.Users) > 0 && len(users) > 1)
	switch user := u.Store.Default(); {
	case u.Store.HasLostRequirePass():
		u.Log.Warning(LostRequirePass)
	case c.RequirePass != "" && slices.Contains(u.Store.Describe(user).Flags, "off"):
		u.Log.Warning("Nobody can log in with requirepass, because the line 'user default' lacks the rule 'on'")
	case !user.NeedsNoPassword(), hasDefaultPasswordFile(c):
	case expectsLogins && slices.ContainsFunc(users, openDefault.MatchString):
		u.Log.Warning("The default user needs no password and has +@all, so a client need not log in as any other user: " +
			"add the line 'user default off', or give that user a password")
	}
	if c.ACLFile == "" {
		return
	}
	path := c.Path(c.ACLFile)
	content, err := bounded.ReadFile(path, acl.MaxFileBytes)
	if err != nil {
		return // it has been loaded, and has gone since
	}
	text, _ := textfile.Decode(string(content)) // the loader has reported any error
	onlyCR := !strings.Contains(text, "\n")
	for line := range textfile.Lines(text, func([]string) bool { return onlyCR }) {
		switch invisible := textfile.Invisible(line.Text); {
		case strings.HasPrefix(line.Trimmed(), "#"):
		case invisible != "":
			u.Log.Warning("%s:%d has %s, which may have become part of a name, password or pattern", path, line.Number, invisible)
		case tabAfterPassword.MatchString(line.Trimmed()):
			u.Log.Warning("%s:%d has a tab after a password, which may have become part of it: use a space", path, line.Number)
		case slices.ContainsFunc(strings.Fields(line.Text), textfile.AddsQuotedPassword):
			u.Log.Warning("%s:%d has a password that begins and ends with quotes, which are part of it", path, line.Number)
		}
	}
}

// hasDefaultPasswordFile reports whether password-dir is about to give the default user a password.
func hasDefaultPasswordFile(c *config.Config) bool {
	_, err := os.Stat(filepath.Join(c.Path(c.PasswordDir), acl.DefaultUser))
	return c.PasswordDir != "" && err == nil
}

// DefineUsers gives a new store a configuration's requirepass, and the users of its user lines. An error says which
// line is faulty.
func DefineUsers(store *acl.Store, c *config.Config, lines []config.Line) error {
	store.SetChannelsByDefault(c.ACLPubSubDefault == "allchannels")
	store.SetDefaultPassword(c.RequirePass)
	definitions := make([]acl.Definition, len(lines))
	for i, line := range lines {
		definitions[i] = acl.Definition{Name: line.Words[1], Words: line.Words[2:]}
	}
	if defined, err := store.Define(definitions); err != nil {
		return fmt.Errorf("%s: %w", lines[defined].Source, err)
	}
	// Package acl spares a line that a server may have written. But CONFIG REWRITE writes only the main file.
	for _, line := range lines {
		isInMainFile := c.File != "" && line.Source.File == c.File
		if line.Words[1] == acl.DefaultUser && !isInMainFile && store.HasLostRequirePass() {
			return fmt.Errorf("%s: %w", line.Source, acl.ErrRequirePass)
		}
	}
	return nil
}

// LoadUsers creates the users that the configuration defines, either in its own lines or in an ACL file, but not in both.
func (u *Users) LoadUsers(c *config.Config) error {
	if c.ACLFile != "" && len(c.Users) > 0 {
		return errors.New("users are defined in the configuration and aclfile names a file for them: have them in one place, and put the lines of the one into the other")
	}
	u.Store.Log.SetLength(int(c.ACLLogMaxLen))
	if err := DefineUsers(u.Store, c, c.Users); err != nil {
		return err
	}
	if c.ACLFile != "" {
		if _, err := u.Store.Load(c.Path(c.ACLFile)); err != nil {
			return fmt.Errorf("cannot start because of ACL errors: %w", err)
		}
	}
	u.warnOfUsers(c)
	return nil
}
