package help

import "strings"

// Suggest returns the command that a mistyped word probably means, or "".
func (t *Table) Suggest(word string) string {
	for _, c := range t.commands {
		a, b := strings.ToLower(word), c.Name
		for a != "" && b != "" && a[0] == b[0] {
			a, b = a[1:], b[1:]
		}
		for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
			a, b = a[:len(a)-1], b[:len(b)-1]
		}
		if len(a) <= 2 && len(b) <= 2 {
			return c.Name
		}
	}
	return ""
}
