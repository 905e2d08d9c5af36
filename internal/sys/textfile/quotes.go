package textfile

import (
	"unicode"
	"unicode/utf8"
)

// InQuotes reports whether a value begins and ends with a quotation mark, straight or typographic.
// The two marks need not match, since languages pair them differently.
func InQuotes(value string) bool {
	first, firstSize := utf8.DecodeRuneInString(value)
	last, _ := utf8.DecodeLastRuneInString(value)
	return len(value) > firstSize && isQuote(first, value[0]) && isQuote(last, value[len(value)-1])
}

// isQuote takes a character and one of its bytes. If it is not UTF-8, it is read as Windows-1252.
func isQuote(r rune, b byte) bool {
	if r == utf8.RuneError {
		return b == 0x84 || (0x91 <= b && b <= 0x94) // the low double quote, and the four raised ones
	}
	return unicode.Is(unicode.Quotation_Mark, r)
}

// AddsQuotedPassword reports whether an ACL rule adds a password that is in quotes.
func AddsQuotedPassword(rule string) bool {
	return rule != "" && rule[0] == '>' && InQuotes(rule[1:])
}
