package rules

import (
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/cellserver/cellserver/internal/rule/caller"
)

var (
	// listSeparator is what people put between methods or hosts, none of which can hold it.
	listSeparator = regexp.MustCompile(`\s*[,|]\s*|\s+`)

	hostPattern    = regexp.MustCompile(`^[\w:*][\w.:*-]*$`)
	routeParameter = regexp.MustCompile(`/(:\w|\{\w)`)
	pathList       = regexp.MustCompile(`[,|]\s*/|\s/`)
)

// patterns reads the alternatives for a part of a request, and warns of those that cannot do what their
// author meant. what is "when" or "unless".
func (r *reader) patterns(n *yaml.Node, name, what string, p part) partPatterns {
	all := partPatterns{part: p}
	for _, element := range r.alternatives(n, name) {
		texts := []string{r.text(element, name)}
		if p.from == "method" || p.from == "host" {
			texts = listSeparator.Split(strings.Trim(texts[0], " ,"), -1)
		}
		for _, text := range texts {
			if p.from == "path" && !strings.HasPrefix(text, "/") && !strings.HasPrefix(text, "*") {
				r.fail(element, "a path begins with / or *")
			} else if fault := p.faultOf(text, what); fault != "" && caller.IsCredentialName(p.header) {
				r.warn(element, "a value of %s %s", name, fault)
			} else if fault != "" {
				r.warn(element, "%s %.60q %s", name, text, fault)
			}
			all.add(text)
		}
	}
	if what == "unless" && p.from == "method" && !p.exact && all.globs.match("HEAD") && !all.globs.match("GET") {
		r.warn(n, "unless never holds for HEAD without GET, whose handler serves it; exact: true changes that")
	}
	return all
}

// faultOf says what is wrong with a pattern, or returns "".
func (p part) faultOf(pattern, what string) string {
	switch p.from {
	case "method":
		if !headerName.MatchString(pattern) {
			return "can never match"
		}
	case "host":
		switch {
		case !hostPattern.MatchString(p.fold(pattern)) && !strings.Contains(pattern, "]:"):
			return "can never match: write only the name, in ASCII, as in shop.example or *.shop.example"
		case caller.WithoutPort(pattern) != strings.Trim(pattern, "[]"):
			return "can never match: leave out the port, since a client can name any"
		}
	case "path":
		sample := partPatterns{part: p}
		sample.add(pattern)
		_, all := sample.match(readPath("/"+strings.TrimPrefix(strings.ReplaceAll(pattern, "*", "x"), "/"), p.exact))
		switch {
		case strings.ContainsAny(pattern, "?#"):
			return "does not see the query or fragment; for the character itself, write %3F or %23"
		case routeParameter.MatchString(pattern):
			return "has no parameters; * stands for any text"
		case pathList.MatchString(pattern):
			return "is one path; write a list as [/a, /b]"
		case what == "unless" && !all:
			return "never holds, since applications read it in different ways"
		}
	default:
		switch {
		case pattern == "" || pattern != strings.Trim(pattern, " \t"):
			return "can never match: it is empty, or has a space at one end"
		case slices.Contains([]string{"Connection", "Content-Length", "Transfer-Encoding"}, p.header):
			return "can never match: proxies do not pass this header to /check"
		}
	}
	return ""
}
