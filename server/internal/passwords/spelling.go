package passwords

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/cellserver/cellserver/internal/textfile"
)

// spellings returns the passwords that a file's content stands for.
func spellings(content string) []string {
	if typed := textfile.AsTyped(content); typed != "" && typed != content {
		return []string{content, typed}
	}
	return []string{content}
}

func hashOf(password string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(password))) }

// stillGives reports whether a user's files, or their earlier contents, stand for a password.
func (d *Dir) stillGives(user, password string) bool {
	given := slices.Concat(spellings(d.files[user]), spellings(d.files[user+previous]))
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
