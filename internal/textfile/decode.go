package textfile

import "strings"

// Decode returns the content of a file in UTF-16 as UTF-8, and any other as it is. It returns
// ErrEncoding for UTF-32, and for UTF-16 that is damaged.
func Decode(content string) (string, error) {
	if CheckEncoding(content) == nil {
		return content, nil
	}
	text := fromUTF16(content)
	if text == content || strings.Contains(text, "\x00") || hasAppendedBytes(text) {
		return "", ErrEncoding
	}
	return strings.TrimPrefix(text, BOM), nil
}

// hasAppendedBytes reports whether a line in ASCII was appended to UTF-16. Each two of its bytes then
// read as one character, and after a comment nobody would notice that the line has no effect.
func hasAppendedBytes(text string) bool {
	// Chinese has such characters too, but hardly so many in a row, with a space and a line end.
	const tellingRun = 4
	isASCII := func(b rune) bool { return b == '\n' || b == '\r' || b == '\t' || ' ' <= b && b <= '~' }
	run, hasSpace := 0, false
	for _, r := range text {
		high, low := r>>8, r&0xff
		if !isASCII(high) || !isASCII(low) {
			run, hasSpace = 0, false
			continue
		}
		run, hasSpace = run+1, hasSpace || high == ' ' || low == ' '
		if run >= tellingRun && hasSpace && (high == '\n' || low == '\n') {
			return true
		}
	}
	return run >= tellingRun && hasSpace
}
