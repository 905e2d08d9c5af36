package problem

import (
	"strings"
	"unicode"
)

// WithCause ends a sentence with its cause, or points to the server log if that is unknown.
func WithCause(text, cause string) string {
	if cause == "" {
		return text + ", and its log says why."
	}
	return text + ": " + strings.TrimSuffix(cause, ".") + "."
}

// Quotable returns a text that may come from another server as one printable line without a password.
func Quotable(text string) string {
	text, _, _ = strings.Cut(text, ", with args") // a Redis without AUTH quotes masterauth
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " ")
}
