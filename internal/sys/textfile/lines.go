package textfile

import (
	"fmt"
	"iter"
	"strings"
)

// BOM is the byte order mark in UTF-8.
const BOM = "\ufeff"

// A Line is a line of a file.
type Line struct {
	Number int    // from 1
	Text   string // without its end and without a byte order mark
	End    string // "\r\n" if the line ends so, else "\n"
}

// Trimmed returns the text without the white space around it.
func (l Line) Trimmed() string { return strings.Trim(l.Text, " \t\r") }

// MaxLineBytes is the longest line of a configuration or an ACL file, without its end. It has room for
// tens of thousands of key patterns, and bounds the memory that the words of one line take.
const MaxLineBytes = 1 << 20

// ErrLongLine is the error for a line of more than MaxLineBytes.
var ErrLongLine = fmt.Errorf("the line is longer than the maximum of %d MiB", MaxLineBytes>>20)

// Lines yields the lines of content, and keeps none of them. Any line may begin with a byte order mark, as it does where
// files were concatenated.
//
// LF always ends a line. A CR alone may end one too, or be part of a password, and only the file's
// grammar can tell which. So areLines gets the parts between the CRs of each line that has some, and
// says whether they are lines of their own.
func Lines(content string, areLines func(parts []string) bool) iter.Seq[Line] {
	return func(yield func(Line) bool) {
		number := 0
		for text := range strings.Lines(content) {
			end := "\n"
			if strings.HasSuffix(text, "\r\n") {
				end = "\r\n"
			}
			text = strings.TrimRight(strings.TrimPrefix(text, BOM), "\r\n")
			parts := strings.Split(text, "\r")
			if len(parts) > 1 && !areLines(parts) {
				parts = []string{text}
			}
			for _, part := range parts {
				number++
				if !yield(Line{number, strings.TrimPrefix(part, BOM), end}) {
					return
				}
			}
		}
	}
}
