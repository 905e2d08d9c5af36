package accesslog

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/rule/httproute"
)

// The method and the path may both be in one field, as in "GET /a HTTP/1.1".

var httpMethods = strings.Fields("GET POST HEAD PUT PATCH DELETE OPTIONS CONNECT TRACE QUERY PROPFIND REPORT")

func isMethod(value []byte) bool {
	method, _ := cutWord(value)
	return slices.ContainsFunc(httpMethods, func(m string) bool { return strings.EqualFold(m, string(method)) })
}

// isPath is false for the log's own path, which collectors add.
func isPath(value []byte) bool {
	return slices.Contains(value, '/') && !bytes.HasSuffix(value, []byte(".log")) && !bytes.HasPrefix(value, []byte("/var/log/"))
}

func (s *source) hasMethod() bool {
	wanted := s.log.Options.Methods
	if len(wanted) == 0 {
		return true
	}
	word, _ := cutWord(s.method.value(s.in.fields))
	if string(word) == wanted[0] {
		return true
	}
	method := strings.ToUpper(string(word))
	return slices.ContainsFunc(wanted, func(m string) bool {
		return strings.EqualFold(m, method) || strings.EqualFold(m, httproute.HandlerMethod(method))
	})
}

func (s *source) hasPath() bool {
	if len(s.log.prefixes) == 0 {
		return true
	}
	target := s.target()
	return len(target) > 0 && slices.ContainsFunc(s.log.prefixes, func(p httproute.Prefix) bool { return p.Matches(target) })
}

var haproxyEscape = regexp.MustCompile(`#([0-9A-F]{2})`)

// target returns the current line's path as the client has sent it, or nil.
func (s *source) target() []byte {
	path, _, _ := bytes.Cut(s.path.value(s.in.fields), []byte("?"))
	if i := bytes.IndexByte(path, '/'); i < 0 {
		return nil
	} else if i > 0 { // a method, a scheme or a host comes first
		isURL := bytes.HasPrefix(path[i-1:], []byte("://"))
		path, _, _ = bytes.Cut(path[i:], []byte(" HTTP/"))
		if isURL {
			_, rest := httproute.SplitTarget("http:" + string(path))
			path = []byte(rest)
		}
	}
	switch f := s.format.(type) {
	case combined, logfmt:
		return unescape(path)
	case *pattern:
		if f.name == haproxyLog && slices.Contains(path, '#') {
			path = haproxyEscape.ReplaceAll(path, []byte(`\x$1`))
		}
		return unescape(path)
	}
	return path
}
