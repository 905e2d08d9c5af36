package describe

import (
	"errors"
	"strconv"
	"strings"
)

var errQuotes = errors.New(`a name that begins with " must end with one, ` +
	`and may have escapes such as \n, \xff, \" and \\ in between`)

// Name returns a plain name as it is, and any other in quotes with Go's escapes. The result has
// no control characters, so it is safe to print to a terminal.
func Name(key string) string {
	quoted := strconv.Quote(key)
	escapedInPlainText := strings.Count(key, `\`) + strings.Count(key, `"`)
	printable := len(quoted) == len(key)+escapedInPlainText+len(`""`)
	if printable && key != "" && key[0] != '"' && key == strings.TrimSpace(key) {
		return key
	}
	return quoted
}

// ParseName reverses Name. Without quotes a backslash is no escape, so a pasted name such as
// CORP\nancy means itself.
func ParseName(name string) (string, error) {
	if !strings.HasPrefix(name, `"`) {
		return name, nil
	}
	key, err := strconv.Unquote(name)
	if err != nil {
		return "", errQuotes
	}
	return key, nil
}
