package urlsecret

import (
	"path"
	"regexp"
	"strconv"
	"strings"
)

// The scheme may be missing, and the password may have any character.
var (
	afterScheme = regexp.MustCompile(`(?s)://(.+)@`)
	afterUser   = regexp.MustCompile(`(?s)^[\w.=-]*:(.+)@[\w.:\[\]-]+(/\d*)?$`)
	inQuery     = regexp.MustCompile(`(?i)([?&]\w*password=)[^&\s]*`)
)

// Hide returns a text without the logins of the URLs among a program's arguments.
func Hide(text string, args []string) string {
	for _, arg := range args {
		found := afterScheme.FindStringSubmatch(arg)
		if found == nil {
			found = afterUser.FindStringSubmatch(arg)
		}
		if found == nil {
			continue
		}
		login := found[1] + "@"
		quoted := strconv.Quote(login)
		for _, form := range []string{login, quoted[1 : len(quoted)-1], path.Clean(login)} {
			text = strings.ReplaceAll(text, form, "(redacted)@")
		}
	}
	return inQuery.ReplaceAllString(text, "${1}(redacted)")
}
