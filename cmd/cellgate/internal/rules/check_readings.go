package rules

import (
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/rule/caller"
	"github.com/cellserver/cellserver/internal/rule/httproute"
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
		if host, _ := httproute.SplitTarget(req.URI); host != "" {
			return newReadings(caller.WithoutPort(req.Host), caller.Host(req.Host), caller.Host(host))
		}
		return newReadings(caller.WithoutPort(req.Host), caller.Host(req.Host))
	case "method":
		method := strings.ToUpper(req.Method)
		if !p.exact {
			return newReadings(req.Method, method, httproute.HandlerMethod(method))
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
	if p.from != "path" {
		return []string{text}
	}
	return httproute.SlashVariants(text)
}

// readPath returns the readings of the path in a request target.
func readPath(uri string, exact bool) readings {
	paths, sent := httproute.AppendPaths(make([]string, 0, 1), uri, exact)
	return newReadings(sent, paths...)
}
