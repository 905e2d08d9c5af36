package passwords

import (
	"errors"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/config"
)

// This file settles what holds where both the configuration and the directory have a password.

var errRequirePass = errors.New("requirepass and the file \"default\" in password-dir have different passwords: " +
	"remove requirepass, or move its password into the file \"default-previous\"")

// checkRequirePass refuses a requirepass that the directory contradicts. To accept both would keep a password alive
// that the files were meant to replace.
func (d *Dir) checkRequirePass(c *config.Config) error {
	if c.RequirePass == "" || d.files[acl.DefaultUser] == "" || slices.Contains(d.inFiles(acl.DefaultUser), c.RequirePass) {
		return nil
	}
	// Then the line says which passwords are valid, as in a file that CONFIG REWRITE wrote.
	givesDefaultPasswords := func(line config.Line) bool {
		return line.Words[1] == acl.DefaultUser && slices.ContainsFunc(line.Words[2:], acl.AddsPassword)
	}
	if slices.ContainsFunc(c.Users, givesDefaultPasswords) {
		return nil
	}
	return errRequirePass
}

// warnOfOtherPasswords names the users whose configured passwords no change of their files will revoke.
func (d *Dir) warnOfOtherPasswords() {
	for file := range d.files {
		if user := d.users.User(file); user != nil && !strings.HasSuffix(file, previous) && len(d.users.Describe(user).Passwords) > 0 {
			d.log.Warning("password-dir: the configuration gives the user %q a password too, which is valid after every start, "+
				"whatever the files say. If it is an old one, remove it there", file)
		}
	}
}

// chooseLogin sets masterauth from the files, unless the configuration has one that is not among this server's own
// passwords. An own one may be a copy that CONFIG REWRITE made, and out of date.
func (d *Dir) chooseLogin(c *config.Config) {
	if c.MasterAuth != "" {
		user := d.users.User(d.masterUser)
		d.keepsLogin = user == nil || !slices.Contains(d.users.Describe(user).Passwords, acl.Hash(c.MasterAuth))
	}
	if login := d.preferredLogin(); login != "" && !d.keepsLogin {
		d.masterAuth, c.MasterAuth = login, login
	}
}
