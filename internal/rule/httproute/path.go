package httproute

import (
	"encoding/hex"
	"path"
	"strings"
)

// SplitTarget returns the host that a request target may have, and its path without the query.
func SplitTarget(uri string) (host, rest string) {
	uri, _, _ = strings.Cut(uri, "?")
	if _, rest, absolute := strings.Cut(uri, "://"); absolute && uri[0] != '/' {
		end := strings.IndexAny(rest+"/", `/\#;`)
		host, uri = rest[strings.LastIndexByte(rest[:end], '@')+1:end], rest[end:]
	}
	if !strings.HasPrefix(uri, "/") {
		uri = "/" + uri
	}
	return host, uri
}

// AppendPaths appends the paths that applications may take a request target for, and also returns the
// path as it was sent. The first one appended is part of stored keys, and must not change.
func AppendPaths(paths []string, uri string, exact bool) (_ []string, asSent string) {
	_, uri = SplitTarget(uri)
	if !strings.ContainsAny(uri, `%#;\`) && Clean(uri) == uri {
		return append(paths, uri), uri
	}

	sent, _, _ := strings.Cut(uri, "#")
	dots := unescape(sent, func(c byte) bool { return c == '.' })
	paths = append(paths,
		Clean(Decode(sent)),
		Decode(sent),
		Decode(Clean(dots)), // an encoded slash is no separator
		Decode(uri),         // "#" is a character like any other
	)
	if !exact {
		beforeParameters, _, _ := strings.Cut(sent, ";")
		paths = append(paths,
			Decode(beforeParameters),
			Decode(withoutParameters(sent)),
			Clean(Decode(withoutParameters(sent))),
			Decode(withSlashes(sent)),
			Decode(withoutHost(withSlashes(sent))),
			Decode(withoutDots(withSlashes(dots))), // as in the WHATWG's URL standard
			Decode(withoutDots(withoutHost(withSlashes(dots)))),
			Clean(withoutParameters(withSlashes(Decode(sent)))),
		)
	}
	// A router that compares before it decodes has escapes in its routes where a client must send them.
	return paths, unescape(uri, mustEscape)
}

func mustEscape(c byte) bool { return c <= ' ' || c > '~' }

// Decode decodes all valid escapes.
func Decode(text string) string { return unescape(text, func(byte) bool { return true }) }

// unescape decodes the escapes of some bytes. Unlike url.PathUnescape, it does not let one faulty
// escape keep the others from being decoded.
func unescape(text string, which func(byte) bool) string {
	if !strings.Contains(text, "%") {
		return text
	}
	decoded := make([]byte, 0, len(text))
	for i := 0; i < len(text); i++ {
		c := text[i]
		if c == '%' && i+3 <= len(text) {
			var one [1]byte
			if _, err := hex.Decode(one[:], []byte(text[i+1:i+3])); err == nil && which(one[0]) {
				c, i = one[0], i+2
			}
		}
		decoded = append(decoded, c)
	}
	return string(decoded)
}

// Clean removes empty, "." and ".." segments, and keeps a final slash.
func Clean(text string) string {
	cleaned := path.Clean(text)
	if strings.HasSuffix(text, "/") && cleaned != "/" {
		cleaned += "/"
	}
	return cleaned
}

// withoutDots removes "." and ".." segments. Empty ones stay, so ".." can remove one of those.
func withoutDots(text string) string {
	var segments []string
	for segment := range strings.SplitSeq(text[1:], "/") {
		if segment == ".." {
			segments = segments[:max(len(segments)-1, 0)]
		} else if segment != "." {
			segments = append(segments, segment)
		}
	}
	return "/" + strings.Join(segments, "/")
}

// withoutParameters ends each segment at its first ";".
func withoutParameters(text string) string {
	var b strings.Builder
	for segment := range strings.SplitSeq(text[1:], "/") {
		segment, _, _ = strings.Cut(segment, ";")
		b.WriteByte('/')
		b.WriteString(segment)
	}
	return b.String()
}

// withoutHost removes what URL parsers take for a host: the first segment after two or more slashes.
func withoutHost(text string) string {
	if !strings.HasPrefix(text, "//") {
		return text
	}
	_, rest, _ := strings.Cut(strings.TrimLeft(text, "/"), "/")
	return "/" + rest
}

func withSlashes(text string) string { return strings.ReplaceAll(text, `\`, "/") }

// SlashVariants returns a path without and with a final slash, in that order.
func SlashVariants(path string) []string {
	if path == "/" {
		return []string{path}
	}
	path = strings.TrimSuffix(path, "/")
	return []string{path, path + "/"}
}
