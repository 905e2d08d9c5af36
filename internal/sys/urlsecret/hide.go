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
		start, end := loginIn(arg)
		if start == end {
			continue
		}
		login := arg[start:end] + "@"
		quoted := strconv.Quote(login)
		for _, form := range []string{login, quoted[1 : len(quoted)-1], path.Clean(login)} {
			text = strings.ReplaceAll(text, form, "(redacted)@")
		}
	}
	return inQuery.ReplaceAllString(text, "${1}(redacted)")
}

// Find is a cmdline.Finder for the logins of URLs, and for the passwords in their queries.
func Find(args []string, hide func(arg, start, end int)) {
	for i, arg := range args {
		if start, end := loginIn(arg); start < end {
			hide(i, start, end)
		}
		for _, found := range inQuery.FindAllStringSubmatchIndex(arg, -1) {
			hide(i, found[3], found[1])
		}
	}
}

// loginIn returns where the login of a URL is, without its @. The range is empty if there is none.
func loginIn(arg string) (start, end int) {
	for _, pattern := range []*regexp.Regexp{afterScheme, afterUser} {
		if found := pattern.FindStringSubmatchIndex(arg); found != nil {
			return found[2], found[3]
		}
	}
	return 0, 0
}
