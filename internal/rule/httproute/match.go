package httproute

import (
	"bytes"
	"strings"
)

// HandlerMethod returns the method whose handler may serve a method. Both are in upper case.
func HandlerMethod(method string) string {
	if method == "HEAD" {
		return "GET"
	}
	return method
}

// A Prefix matches the request targets that cellgate's condition "path: PREFIX*" matches.
type Prefix struct {
	written, decoded []byte // in lower case
}

// NewPrefix returns the Prefix for the start of a path.
func NewPrefix(text string) Prefix {
	return Prefix{[]byte(strings.ToLower(text)), []byte(strings.ToLower(Decode(text)))}
}

// Matches reports whether some reading of a target begins with the prefix.
func (p Prefix) Matches(target []byte) bool {
	var buffer [128]byte
	if lower, ok := appendPlain(buffer[:0], target); ok {
		return p.begins(lower)
	}
	paths, sent := AppendPaths(nil, string(target), false)
	for _, path := range append(paths, sent) {
		for _, variant := range SlashVariants(strings.ToLower(path)) {
			if p.begins([]byte(variant)) {
				return true
			}
		}
	}
	return false
}

func (p Prefix) begins(path []byte) bool {
	return bytes.HasPrefix(path, p.written) || bytes.HasPrefix(path, p.decoded)
}

// appendPlain appends a path in lower case and with a final slash, if it has only one reading. That
// spares the usual request all allocations.
func appendPlain(to, path []byte) (_ []byte, ok bool) {
	if len(path) == 0 || path[0] != '/' {
		return nil, false
	}
	var last byte
	for _, c := range path {
		switch {
		case 'a' <= c && c <= 'z':
		case 'A' <= c && c <= 'Z':
			c += 'a' - 'A'
		case c > '~', c == '%', c == '#', c == ';', c == '?', c == '\\', last == '/' && (c == '/' || c == '.'):
			return nil, false
		}
		to, last = append(to, c), c
	}
	if last != '/' {
		to = append(to, '/')
	}
	return to, true
}
