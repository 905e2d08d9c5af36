package accesslog

import (
	"bytes"
	"regexp"
	"strconv"
)

// combined is the common log format, and all that adds fields to its end:
//
//	[vhost] address ident user [time] "request" status bytes ["referer" "agent" extra1 name=value ...]
type combined struct{ names fieldNames }

func (combined) String() string { return "common or combined log" }

func (c combined) split(to []field, line []byte) ([]field, error) {
	// A user's name may have spaces and brackets, but its quotes are escaped.
	end := bytes.Index(line, []byte(`] "`))
	start := bytes.LastIndexByte(line[:max(0, end)], '[')
	if start < 0 {
		return to, errFormat
	}
	to, isClient := splitClient(to, bytes.TrimSpace(line[:start]))
	request, rest, isQuoted := cutQuoted(line[end+2:])
	status, rest := cutWord(bytes.TrimLeft(rest, " "))
	size, rest := cutWord(rest)
	if string(size) == "-" {
		size = []byte("0")
	}
	if !isClient || !isQuoted || !isDigits(size) || !isDigits(status) && string(status) != "-" {
		return to, errFormat
	}
	method, target := cutWord(request)
	target, _ = cutWord(target)
	path, _, _ := bytes.Cut(target, []byte("?"))
	to = append(to, field{"time", line[start+1 : end]}, field{"method", method}, field{"path", path},
		field{"status", status}, field{"bytes", size})
	return c.splitExtras(to, rest)
}

// splitClient reads what stands before the time.
func splitClient(to []field, text []byte) (_ []field, ok bool) {
	address, rest := cutWord(text)
	for bytes.HasSuffix(address, []byte(",")) && len(rest) > 0 { // X-Forwarded-For has taken its place
		_, rest = cutWord(rest)
		address = bytes.TrimSpace(text[:len(text)-len(rest)])
	}
	ident, user := cutWord(rest)
	if len(ident) > 1 && isAddress(ident) {
		to, address = append(to, field{"vhost", address}), ident
		_, user = cutWord(user)
	}
	hasSecondStart := bytes.Contains(user, []byte("- ")) // as where a line was cut off, and the next follows
	ok = len(user) > 0 && !hasSecondStart && (isAddress(address) || hostName.Match(address))
	return append(to, field{"address", address}, field{"user", user}), ok
}

var hostName = regexp.MustCompile(`^(([\w-]+\.)*[A-Za-z][\w-]*|unix:|-)$`)

func (c combined) splitExtras(to []field, rest []byte) ([]field, error) {
	for position := 0; ; position++ {
		if rest = bytes.TrimLeft(rest, " "); len(rest) == 0 {
			return to, nil
		}
		var f field
		if rest[0] != '"' {
			word, _ := cutWord(rest)
			if i := bytes.IndexByte(word, '='); i > 0 {
				f.name, rest = c.names.of(word[:i]), rest[i+1:]
			}
		}
		if f.name == "" {
			f.name = c.nameAt(position)
		}
		if bytes.HasPrefix(rest, []byte(`"`)) {
			value, after, ok := cutQuoted(rest)
			if !ok || len(after) > 0 && after[0] != ' ' {
				return to, errFormat
			}
			f.value, rest = value, after
		} else {
			f.value, rest = cutWord(rest)
		}
		to = append(to, f)
	}
}

func (c combined) nameAt(position int) string {
	if position < 2 {
		return [...]string{"referer", "agent"}[position]
	}
	return c.names.of(strconv.AppendInt([]byte("extra"), int64(position-1), 10))
}
