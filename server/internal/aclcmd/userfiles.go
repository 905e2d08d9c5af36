package aclcmd

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/acl"
	"github.com/cellserver/cellserver/config"
	"github.com/cellserver/cellserver/internal/bounded"
	"github.com/cellserver/cellserver/internal/textfile"
)

// This file loads users, writes them for CONFIG REWRITE, and warns of users that may not be what their files meant.

// tabAfterPassword matches where package acl may take a tab for part of a password.
var tabAfterPassword = regexp.MustCompile(` >[^ ]*\t`)

// openDefault matches the line of ACL LIST for a default user that may run all commands, or all but some.
var openDefault = regexp.MustCompile(`^user default .* \+@all( |$)`)

// warnOfUsers logs what is valid in the users just loaded, but probably a mistake.
func (u *Users) warnOfUsers(c *config.Config) {
	switch user := u.Store.Default(); {
	case !user.NeedsNoPassword():
	case c.RequirePass != "":
		u.Log.Warning("requirepass has no effect and the default user needs no password: " +
			"an ACL file or a 'user default' line overrides it, so give the password there")
	case (c.ACLFile != "" || len(c.Users) > 0) && slices.ContainsFunc(u.Store.List(), openDefault.MatchString):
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

// UserLines returns the user lines that CONFIG REWRITE puts into the configuration file. It leaves out
// users that an included file defines, because a second definition would stop the next start. If one
// of them has changed, the main file cannot say so, and that is an error.
func (u *Users) UserLines(c *config.Config) ([]string, error) {
	files := config.Default()
	if _, err := os.Stat(c.File); err == nil { // Rewrite reports a missing file
		if err := files.Load([]string{c.File}, nil); err != nil {
			return nil, err
		}
	}
	included := acl.NewStore(u.Store.Catalogue())
	included.SetChannelsByDefault(c.ACLPubSubDefault == "allchannels")
	elsewhere := slices.DeleteFunc(files.Users, func(line config.Line) bool { return line.Source.File == c.File })
	if err := DefineUsers(included, elsewhere); err != nil {
		return nil, err
	}
	lines := u.Store.List()
	left, defined := byName(lines), byName(included.List())
	for _, line := range elsewhere {
		name := line.Words[1]
		if left[name] != defined[name] {
			return nil, fmt.Errorf("user %s has changed, and is defined in %s: edit or remove that line first", name, line.Source)
		}
		delete(left, name)
	}
	lines = slices.DeleteFunc(lines, func(line string) bool { return left[acl.NameIn(line)] == "" })
	for i, line := range lines {
		lines[i] = quoteRules(line)
	}
	return lines, nil
}

// byName returns the lines of ACL LIST by their users' names.
func byName(list []string) map[string]string {
	lines := make(map[string]string, len(list))
	for _, line := range list {
		lines[acl.NameIn(line)] = line
	}
	return lines
}

// DefineUsers makes the users of a configuration's user lines. An error says which line is faulty.
func DefineUsers(store *acl.Store, lines []config.Line) error {
	definitions := make([]acl.Definition, len(lines))
	for i, line := range lines {
		definitions[i] = acl.Definition{Name: line.Words[1], Words: line.Words[2:]}
	}
	if defined, err := store.DefineAll(definitions); err != nil {
		return fmt.Errorf("%s: %w", lines[defined].Source, err)
	}
	return nil
}

// quoteRules turns a line of ACL LIST into one of redis.conf, where quotes are special and an empty
// name needs them.
func quoteRules(line string) string {
	words := strings.Split(line, " ")
	for i, word := range words {
		if word == "" || strings.ContainsAny(word, `"'`) {
			words[i] = config.Quote(word)
		}
	}
	return strings.Join(words, " ")
}

// LoadUsers creates the users that the configuration defines, either in its own lines or in an ACL file, but not in both.
func (u *Users) LoadUsers(c *config.Config) error {
	u.Store.SetChannelsByDefault(c.ACLPubSubDefault == "allchannels")
	u.Store.Log.SetLength(int(c.ACLLogMaxLen))
	if c.RequirePass != "" {
		u.Store.SetDefaultPassword(c.RequirePass)
	}
	if c.ACLFile == "" {
		if err := DefineUsers(u.Store, c.Users); err != nil {
			return err
		}
		u.warnOfUsers(c)
		return nil
	}
	if len(c.Users) > 0 {
		return errors.New("users are defined in the configuration and aclfile names a file for them: have them in one place, and put the lines of the one into the other")
	}
	if _, err := u.Store.Load(c.Path(c.ACLFile)); err != nil {
		return fmt.Errorf("cannot start because of ACL errors: %w", err)
	}
	u.warnOfUsers(c)
	return nil
}
