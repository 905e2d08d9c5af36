package textfile

import (
	"fmt"
	"io"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// newDecoder drops a byte order mark, and converts to UTF-8 if that mark is UTF-16's. All other bytes pass as they
// are: a decoder of UTF-8 would turn a password's byte in another encoding into U+FFFD.
func newDecoder() transform.Transformer { return unicode.BOMOverride(transform.Nop) }

// NewReader returns the text of a stream, without its byte order mark. Half a UTF-16 character becomes U+FFFD.
func NewReader(content io.Reader) io.Reader { return transform.NewReader(content, newDecoder()) }

// Decode returns the text of a file, without its byte order mark. It refuses half a UTF-16 character,
// which may be part of a password.
func Decode(content string) (string, error) {
	text, _, err := transform.String(newDecoder(), content)
	if err != nil || strings.HasSuffix(content, text) { // nothing was converted, so nothing was lost
		return text, err
	}
	offset := 2 // in content, after the mark
	for i, r := range text {
		// The file may have a U+FFFD of its own, in either byte order.
		if unit := content[offset:min(offset+2, len(content))]; r == utf8.RuneError && unit != "\xfd\xff" && unit != "\xff\xfd" {
			line := 1 + strings.Count(text[:i], "\n")
			return "", fmt.Errorf("line %d has half a UTF-16 character (% #x): save the file as UTF-8", line, unit)
		}
		offset += 2 * utf16.RuneLen(r)
	}
	return text, nil
}

// AsTyped returns what was typed into a file that holds one value: its text without the line ends after
// it. Spaces stay. Content that Decode refuses stays too, so different values stay different.
func AsTyped(content string) string {
	text, err := Decode(content)
	if err != nil {
		return content
	}
	return strings.TrimRight(text, "\r\n")
}
