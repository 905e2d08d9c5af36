package web

import (
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/sys/textfile"
)

var (
	// formula matches a text that a spreadsheet may run, in CSV's quotes or not. In many locales a
	// semicolon begins another field.
	formula = regexp.MustCompile(`(^|;)[ "]*[-+=@＝＋－＠]`)
	// signedNumber matches what is harmless although it begins like a formula, such as a phone number.
	signedNumber = regexp.MustCompile(`^[-+]\d+$`)
)

// spreadsheetText returns a text as it is, so that it matches the same text in another system's export.
// The exceptions are put in double quotes with Go's escapes: a formula, a text that is not plain, and
// one that cellserver sync would take for damaged. Both the console and the sync reverse that.
func spreadsheetText(text string) string {
	isFormula := formula.MatchString(text) && !signedNumber.MatchString(text)
	looksDamaged := textfile.LooksReformatted(text) || strings.ContainsRune(text, utf8.RuneError)
	if describe.Name(text) == text && !isFormula && !looksDamaged {
		return text
	}
	return strings.ReplaceAll(strconv.Quote(text), ";", `\x3b`)
}
