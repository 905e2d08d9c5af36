package accesslog

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"
)

type field struct {
	name  string
	value []byte
}

// A format splits lines. The fields are valid until the next call, and mean nothing with an error.
type format interface {
	fmt.Stringer
	split(to []field, line []byte) ([]field, error)
}

// The usual names of each role, as plainName writes them. The best comes first.
var (
	addressNames = strings.Fields(`clientip clienthost remoteaddr remoteip remoteaddress downstreamremoteaddress
downstreamremoteaddresswithoutport clientaddr clientaddress ip ipaddress ipaddr sourceip srcip cip remotehost address client caller`)
	timeNames = strings.Fields(`msec startutc starttime ts timestamp timeiso8601 timelocal datetime time startlocal
createdat requestedat occurredat eventtime date at`)
	methodNames = strings.Fields("method requestmethod httpmethod request")
	pathNames   = strings.Fields("requesturi path requestpath uri url endpoint request")
)

// plainName makes "Client IP", client_ip and ClientIP alike.
func plainName(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, name)
}

// A role is what a field is read for. It keeps to the first field that fits, so that a line without that
// field is not read by another.
type role struct {
	option    string // that concerns it
	given     string // the user's name for the field, or ""
	usual     []string
	name      string // of the field, once it is found
	wasSought bool
}

func (r *role) value(fields []field) []byte {
	if r.name == "" {
		r.name, r.wasSought = r.find(fields), true
	}
	if r.name == "" {
		return nil
	}
	return valueOf(fields, r.name)
}

func valueOf(fields []field, name string) []byte {
	for i := range fields {
		if fields[i].name == name {
			return fields[i].value
		}
	}
	return nil
}

// find returns the name of the field that fits best, or "". A nested field also goes by its last part.
// Clients choose their headers, so those fit only if the user names them.
func (r *role) find(fields []field) (name string) {
	wanted := r.usual
	if r.given != "" {
		wanted = []string{plainName(r.given)}
	}
	best := math.MaxInt
	for _, f := range fields {
		if r.given != "" && f.name == r.given {
			return f.name
		}
		whole := plainName(f.name)
		rank := slices.Index(wanted, whole)
		if dot := strings.LastIndexByte(f.name, '.'); rank < 0 && dot >= 0 && (r.given != "" || !strings.Contains(whole, "header")) {
			if i := slices.Index(wanted, plainName(f.name[dot+1:])); i >= 0 {
				rank = len(wanted) + i
			}
		}
		if 0 <= rank && rank < best {
			name, best = f.name, rank
		}
	}
	return name
}

// missing returns an error if no line had the field.
func (r *role) missing(names []string) error {
	if !r.wasSought || r.name != "" {
		return nil
	}
	has := strings.Join(names, ", ")
	if r.given != "" {
		return fmt.Errorf("--%s: found no field %q among: %s", r.option, r.given, has)
	}
	return fmt.Errorf("found no usual field for --%s among: %s", r.option, has)
}

// maxFieldNames bounds what is kept about fields, whose names clients can make up.
const maxFieldNames = 200

// fieldNames saves an allocation for each field of each line.
type fieldNames map[string]string

func (n fieldNames) of(text []byte) string {
	name, isKnown := n[string(text)]
	if !isKnown {
		name = string(text)
		if len(n) < maxFieldNames {
			n[name] = name
		}
	}
	return name
}

// cutQuoted splits a text that begins with a quote at the closing one. Backslash escapes stay as they are.
func cutQuoted(text []byte) (inside, rest []byte, ok bool) {
	if len(text) == 0 || text[0] != '"' {
		return nil, nil, false
	}
	for end := 1; ; end++ {
		i := bytes.IndexByte(text[end:], '"')
		if i < 0 {
			return nil, nil, false
		}
		end += i
		backslashes := 0
		for text[end-1-backslashes] == '\\' {
			backslashes++
		}
		if backslashes%2 == 0 {
			return text[1:end], text[end+1:], true
		}
	}
}

// cutWord is bytes.Cut at a space, but faster for words as short as a log's.
func cutWord(text []byte) (word, rest []byte) {
	for i, c := range text {
		if c == ' ' {
			return text[:i], text[i+1:]
		}
	}
	return text, nil
}

func isDigits(text []byte) bool {
	for _, c := range text {
		if c < '0' || c > '9' {
			return false
		}
	}
	return len(text) > 0
}

// isAbsent reports whether a value is how logs and databases write that there is none.
func isAbsent(value []byte) bool {
	return len(value) == 0 || string(value) == "-" || string(value) == "NULL" || string(value) == `\N`
}
