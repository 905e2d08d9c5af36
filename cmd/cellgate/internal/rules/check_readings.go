package rules

import (
	"encoding/hex"
	"path"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/caller"
)

// A part of a request is what a condition looks at, or an entry takes its value from.
type part struct {
	from, header string // one of them
	exact        bool   // case, a final slash, parameters and HEAD are taken as they are
}

// readings are the texts that applications may take a part of a request for. cellgate cannot know
// which of them the one behind the proxy uses.
type readings struct {
	// decoded are all different. The first is the value of an entry, so it is part of stored keys and
	// must not change.
	decoded []string

	// all has those, and the text as it was sent if that is none of them.
	all []string

	// lower has the variants of all of them in lower case, unless the part is exact.
	lower []string
}

func newReadings(sent string, decoded ...string) readings {
	var all []string
	for _, text := range decoded {
		if !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	r := readings{decoded: all, all: all}
	if !slices.Contains(all, sent) {
		r.all = append(all, sent)
	}
	return r
}

// A request remembers the readings of an HTTPRequest, which many descriptors may ask for. A client
// that could make a check slow would pass, since proxies stop waiting.
type request struct {
	*HTTPRequest
	known map[part]readings
}

func (r *request) read(p part) readings {
	found, ok := r.known[p]
	if !ok {
		found = p.read(r.HTTPRequest)
		for _, text := range found.all {
			if !p.exact && (text != "" || p.header == "") {
				found.lower = append(found.lower, p.variants(strings.ToLower(p.fold(text)))...)
			}
		}
		r.known[p] = found
	}
	return found
}

func (p part) read(req *HTTPRequest) readings {
	switch p.from {
	case "path":
		return readPath(req.URI, p.exact)
	case "host":
		// Caddy and Traefik can be made to pass on a target with another host, which then beats Host.
		if host, _ := splitTarget(req.URI); host != "" {
			return newReadings(caller.WithoutPort(req.Host), caller.Host(req.Host), caller.Host(host))
		}
		return newReadings(caller.WithoutPort(req.Host), caller.Host(req.Host))
	case "method":
		method := strings.ToUpper(req.Method)
		if method == "HEAD" && !p.exact { // routers give it to the handler for GET
			return newReadings(req.Method, method, "GET")
		}
		return newReadings(req.Method, method)
	}
	// Of several lines, an application may take the first or the last.
	if lines := req.Header[p.header]; len(lines) > 0 {
		return newReadings(lines[len(lines)-1], lines[0])
	}
	return newReadings("", "")
}

// fold gives one text for the decoded spellings that applications may take for the same.
func (p part) fold(text string) string {
	switch p.from {
	case "path":
		return strings.ToLower(text)
	case "host":
		return strings.ToLower(strings.TrimRight(strings.TrimPrefix(text, "["), "]."))
	case "method":
		return strings.ToUpper(text)
	}
	return caller.FieldValue(strings.ToLower(p.header), text)
}

// variants returns a folded text and, if it is a path, also the one with or without a final slash.
// That without comes first.
func (p part) variants(text string) []string {
	if p.from != "path" || text == "/" {
		return []string{text}
	}
	text = strings.TrimSuffix(text, "/")
	return []string{text, text + "/"}
}

// splitTarget returns the host that a request target may have, and its path without the query.
func splitTarget(uri string) (host, rest string) {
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

// readPath returns the readings of the path in a request target.
func readPath(uri string, exact bool) readings {
	_, uri = splitTarget(uri)
	if !strings.ContainsAny(uri, `%#;\`) && clean(uri) == uri {
		return newReadings(uri, uri)
	}

	sent, _, _ := strings.Cut(uri, "#")
	dots := unescape(sent, func(c byte) bool { return c == '.' })
	paths := []string{
		clean(decode(sent)),
		decode(sent),
		decode(clean(dots)), // an encoded slash is no separator
		decode(uri),         // "#" is a character like any other
	}
	if !exact {
		beforeParameters, _, _ := strings.Cut(sent, ";")
		paths = append(paths,
			decode(beforeParameters),
			decode(withoutParameters(sent)),
			clean(decode(withoutParameters(sent))),
			decode(withSlashes(sent)),
			decode(withoutHost(withSlashes(sent))),
			decode(withoutDots(withSlashes(dots))), // as in the WHATWG's URL standard
			decode(withoutDots(withoutHost(withSlashes(dots)))),
			clean(withoutParameters(withSlashes(decode(sent)))),
		)
	}
	// A router that compares before it decodes has escapes in its routes where a client must send them.
	return newReadings(unescape(uri, mustEscape), paths...)
}

func mustEscape(c byte) bool { return c <= ' ' || c > '~' }

func decode(text string) string { return unescape(text, func(byte) bool { return true }) }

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

// clean removes empty, "." and ".." segments, and keeps a final slash.
func clean(text string) string {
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
