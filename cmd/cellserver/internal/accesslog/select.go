package accesslog

import (
	"bytes"
	"slices"
	"strings"
)

// The method and the path may both be in one field, as in "GET /a HTTP/1.1".

func (s *source) hasMethod() bool {
	wanted := s.log.Options.Methods
	if len(wanted) == 0 {
		return true
	}
	method, _ := cutWord(s.method.value(s.fields))
	return slices.ContainsFunc(wanted, func(m string) bool { return strings.EqualFold(m, string(method)) })
}

func (s *source) hasPath() bool {
	wanted := s.log.Options.Paths
	if len(wanted) == 0 {
		return true
	}
	path := s.path.value(s.fields)
	if i := bytes.IndexByte(path, '/'); i > 0 {
		if bytes.HasPrefix(path[i-1:], []byte("://")) { // a whole URL
			path = path[i+2:]
			i = max(0, bytes.IndexByte(path, '/'))
		}
		path = path[i:]
	}
	return slices.ContainsFunc(wanted, func(prefix string) bool { return bytes.HasPrefix(path, []byte(prefix)) })
}
