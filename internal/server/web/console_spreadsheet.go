package web

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/internal/sys/textfile"
)

// This file keeps names unchanged on their way through a spreadsheet. What a spreadsheet takes for a number, a date or a
// formula depends on its maker and its language: MAR1, R100 and 10.100.100.100 all change somewhere. So the file
// lists the few forms that are safe, and protects all others.

// safeForms begin with a letter or a digit, so none is a formula.
var safeForms = regexp.MustCompile(`^(` + strings.Join([]string{
	`0|[1-9]\d{0,10}`,                                       // Excel saves 12 digits as 1.23457E+11
	`[A-Za-z]+([-.:/ ][A-Za-z]+)*`,                          // a number or a date needs a digit
	`[[:alnum:]][-+.:/\w]*[_@][-+.:/\w@]*`,                  // and has neither _ nor @
	`[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}`, // a UUID
}, "|") + `)$`)

// valueWords have a safe form, but are true, false or a special number in some language, and come back in another spelling.
var valueWords = strings.Fields(`true false wahr falsch vrai faux verdadero falso verdadeiro vero waar onwaar sand falsk sant falskt
	sann usann tosi prawda pravda nepravda igaz hamis cert fals benar salah nan inf infinity`)

// spreadsheetText returns a text as it is if that is safe, so that it matches the same text in another system's export.
// Any other text is put in double quotes with Go's escapes. A spreadsheet keeps those quotes as part of the
// cell, and both the console and cellserver sync remove them.
func spreadsheetText(text string) string {
	isValue := slices.Contains(valueWords, strings.ToLower(text))
	if safeForms.MatchString(text) && !isValue && !textfile.LooksReformatted(text) {
		return text
	}
	// In many locales a semicolon begins another cell, which could be a formula.
	return strings.ReplaceAll(strconv.Quote(text), ";", `\x3b`)
}
