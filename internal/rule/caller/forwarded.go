package caller

import (
	"slices"
	"strings"
)

// ForwardedFor returns the for parameters of a Forwarded header (RFC 7239) in the form of
// X-Forwarded-For. An element without one gives an empty entry.
//
// It reads from the right, so that a quote which a client leaves open cannot take in what the proxies
// have appended.
func ForwardedFor(lines []string) []string {
	var hops []string
	for _, line := range slices.Backward(lines) {
		hop, end, quoted := "", len(line), false
		for i := end - 1; i >= -1 && len(hops) < maxHops; i-- {
			switch {
			case i >= 0 && line[i] == '"':
				quoted = !quoted || i > 0 && line[i-1] == '\\'
			case i < 0 || !quoted && (line[i] == ';' || line[i] == ','):
				name, value, _ := strings.Cut(strings.Trim(line[i+1:end], " \t"), "=")
				if end = i; strings.EqualFold(name, "for") {
					hop = strings.Trim(value, `"`)
				}
				if i < 0 || line[i] == ',' {
					hops, hop = append(hops, hop), ""
				}
			}
		}
	}
	slices.Reverse(hops)
	return hops
}

// maxHops is more than any chain of proxies has, and bounds the memory for a header full of commas.
const maxHops = 64
