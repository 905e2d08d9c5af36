package textfile

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// latin1Space is the no-break space of ISO 8859-1 and Windows-1252.
const latin1Space = 0xa0

const zeroByte = "a zero byte, as in UTF-16 without a byte order mark,"

// Index returns the position and size in bytes of the first character that looks like a space or
// like nothing, but is neither a space nor a tab; -1 if there is none.
func Index(text string) (at, size int) {
	for at < len(text) {
		r, size := utf8.DecodeRuneInString(text[at:])
		if text[at] == latin1Space || r != ' ' && r != '\t' && unicode.In(r, unicode.Z, unicode.Cc, unicode.Cf) {
			return at, size
		}
		at += size
	}
	return -1, 0
}

// Fields returns the words of text as a reader sees them: invisible characters separate them too.
func Fields(text string) []string {
	var words []string
	for {
		at, size := Index(text)
		if at < 0 {
			return append(words, strings.Fields(text)...)
		}
		words = append(words, strings.Fields(text[:at])...)
		text = text[at+size:]
	}
}

// Invisible names the first invisible character of a line and its column; "" if there is none.
func Invisible(line string) string {
	at, _ := Index(line)
	if at < 0 {
		return ""
	}
	r, _ := utf8.DecodeRuneInString(line[at:])
	name := fmt.Sprintf("an invisible character (%U)", r)
	switch {
	case line[at] == latin1Space:
		name = "a no-break space (byte 0xA0)"
	case r == '\u00a0' || r == '\u202f':
		name = fmt.Sprintf("a no-break space (%U)", r)
	case r == '\r':
		name = "a carriage return (CR)"
	case r == 0:
		name = zeroByte
	}
	return inColumn(name, line, at)
}

// StrayByte names the first byte of a line that shows another encoding than UTF-8, and its column; "" if
// there is none. Such a byte may be meant, so it only explains an error.
func StrayByte(line string) string {
	for at, r := range line {
		switch {
		case r == 0:
			return inColumn(zeroByte, line, at)
		case r == utf8.RuneError && !strings.HasPrefix(line[at:], string(utf8.RuneError)):
			return inColumn(fmt.Sprintf("a byte that is not UTF-8 (0x%02X)", line[at]), line, at)
		}
	}
	return ""
}

func inColumn(name, line string, at int) string {
	return fmt.Sprintf("%s in column %d", name, utf8.RuneCountInString(line[:at])+1)
}
