package passwords

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/cellserver/cellserver/internal/sys/textfile"
)

// spellings returns the passwords that a file's content stands for.
func spellings(content string) []string {
	if typed := textfile.AsTyped(content); typed != "" && typed != content {
		return []string{content, typed}
	}
	return []string{content}
}

// inFiles returns the passwords that a user's files stand for.
func (d *Dir) inFiles(user string) []string {
	return slices.Concat(spellings(d.files[user]), spellings(d.files[user+previous]))
}

// stillGives reports whether a user's files, or their earlier contents, stand for a password.
func (d *Dir) stillGives(user, password string) bool {
	given := d.inFiles(user)
	for c := range d.added {
		if c.user == user {
			given = append(given, spellings(c.password)...)
		}
	}
	return slices.Contains(given, password)
}

// tellOfSpelling logs why a login with the password that the file seems to hold may fail.
func (d *Dir) tellOfSpelling(file, content string) {
	typed := textfile.AsTyped(content)
	switch {
	case typed == "":
		d.log.Warning("password-dir: the file %q has only a line end or a byte order mark, which is now a password", file)
	case typed != strings.TrimSpace(typed) || textfile.Invisible(typed) != "" || !utf8.ValidString(typed):
		d.log.Warning("password-dir: the file %q has a space at one end, a second line, an invisible character "+
			"or a byte that is not UTF-8, which is part of the password", file)
	case textfile.InQuotes(typed):
		d.log.Warning("password-dir: the file %q begins and ends with quotes, which are part of the password", file)
	case typed != content && strings.TrimSuffix(file, previous) == d.masterUser:
		d.log.Notice("password-dir: masterauth is all of the file %q, with any line end or byte order mark, "+
			"so give other servers an exact copy", file)
	}
}
