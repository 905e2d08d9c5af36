package web

import (
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// CSV has no way to say that a field is text: a spreadsheet runs =1+1, and makes numbers and dates of
// 007, 1e5 and MAR1, in CSV's quotes or not. It leaves alone a value that itself begins with a quote.
// That is how the console writes awkward names anyway, so such a cell can be pasted into it.

var (
	// numberWord matches the words that a number, an amount or a date may have in widely used locales.
	numberWord = regexp.MustCompile(`^(?i:[aeprtz]|[^a-z]|am|pm|kr|zł|rs|usd|eur|gbp|chf|` +
		`(jan|jän|ene|gen|f[eé][bv]|m[aä]r|mrz|a[bpv]r|ma[giy]|mei|ju[iln]|giu|lug|aug|ago|aoû|se[pt]|o[cktu]t|nov|d[eéi][cz]).{0,6})$`)
	truthWord = regexp.MustCompile(`^(?i:true|false|wahr|falsch|vrai|faux|verdadero|verdadeiro|vero|falso|waar|onwaar)$`)
)

// maxNumberWords is how many words a date may have, as in 2026年12月28日.
const maxNumberWords = 3

// spreadsheetText returns a text as it is if a spreadsheet keeps it so, and otherwise in double quotes
// with Go's escapes. unquoteKey reverses it.
func spreadsheetText(text string) string {
	first, _ := utf8.DecodeRuneInString(text)
	// In many locales a semicolon ends a field, and what follows it could be a formula.
	isPlain := quoteKey(text) == text && (unicode.IsLetter(first) || unicode.IsDigit(first)) && !strings.Contains(text, ";")
	if isPlain && !truthWord.MatchString(text) && !mayBeNumber(text) {
		return text
	}
	return strconv.Quote(text)
}

func mayBeNumber(text string) bool {
	words := strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) })
	if len(words) > maxNumberWords || !strings.ContainsFunc(text, unicode.IsDigit) {
		return false
	}
	for _, word := range words {
		if !numberWord.MatchString(word) {
			return false
		}
	}
	return true
}
