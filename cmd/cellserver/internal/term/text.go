package term

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
)

// Width is the number of columns that the output fills. Only a single word can make a line longer.
const Width = 80

// Safe replaces what is not printable by Go's escapes.
func Safe(text string) string {
	var b strings.Builder
	for _, r := range text {
		if unicode.IsPrint(r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}

// columns estimates how wide a terminal shows a text.
func columns(text string) (n int) {
	const firstEmoji, lastEmoji = 0x1f300, 0x1faff
	for _, r := range text {
		switch {
		case unicode.Is(unicode.Mn, r):
		case unicode.In(r, unicode.Han, unicode.Hangul, unicode.Hiragana, unicode.Katakana), firstEmoji <= r && r <= lastEmoji:
			n += 2
		default:
			n++
		}
	}
	return n
}

// Paragraph wraps a text. It begins with the prefix, and indents the other lines as far.
func Paragraph(out io.Writer, prefix, text string) {
	words := strings.Split(Safe(text), " ")
	line := prefix + words[0]
	for _, word := range words[1:] {
		if columns(line)+1+columns(word) > Width {
			fmt.Fprintln(out, line)
			line = strings.Repeat(" ", columns(prefix)) + word
		} else {
			line += " " + word
		}
	}
	fmt.Fprintln(out, line)
}

// Definition prints a name, and its explanation from the given column on.
func Definition(out io.Writer, column int, name, text string) {
	prefix := "  " + name
	if len(prefix)+len(gap) > column {
		fmt.Fprintln(out, prefix)
		prefix = ""
	}
	Paragraph(out, fmt.Sprintf("%-*s", column, prefix), text)
}

// Notes prints an empty line and a paragraph for each note, if there are any.
func Notes(out io.Writer, notes []string) {
	if len(notes) > 0 {
		fmt.Fprintln(out)
	}
	for _, note := range notes {
		Paragraph(out, "Note: ", note)
	}
}
