package quoted

import (
	"fmt"
)

// Append appends a word in quotes, as Redis writes it: everything but printable ASCII is escaped.
func Append(dst, word []byte) []byte {
	const escaped, letters = "\\\"\n\r\t\a\b", `\"nrtab`
	dst = append(dst, '"')
next:
	for _, b := range word {
		for i := range len(escaped) {
			if b == escaped[i] {
				dst = append(dst, '\\', letters[i])
				continue next
			}
		}
		if b < ' ' || b > '~' {
			dst = fmt.Appendf(dst, `\x%02x`, b)
			continue
		}
		dst = append(dst, b)
	}
	return append(dst, '"')
}
