package resp

import "fmt"

// Quote returns a word in quotes, as Redis writes it for MONITOR, redis-cli, redis.conf and an AOF's manifest.
// The result is one line of printable ASCII, and [SplitArgs] reads it back.
func Quote(word string) string { return string(AppendQuoted(nil, []byte(word))) }

// AppendQuoted appends what [Quote] returns.
func AppendQuoted(dst, word []byte) []byte {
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
