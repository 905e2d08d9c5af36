package accesslog

import (
	"bytes"
	"slices"
	"strings"
)

// A pattern reads the lines of a format string. Each value ends where the text after its variable
// begins. It never goes back, so no line can make it slow.
type pattern struct {
	name       string
	start      []byte
	variables  []variable
	hasEscapes bool // a backslash may stand before a quote in a value
	names      fieldNames
}

type variable struct {
	name   string
	kind   variableKind
	end    []byte // a space for one that ends the line
	inside int    // how often end occurs in each value
	isLast bool   // the format has nothing after it
}

type variableKind int

const (
	anyValue     variableKind = iota
	numberValue               // or a dash
	timeValue                 // is at least as long as a Unix time
	textValue                 // may have spaces
	userValue                 // may have spaces and brackets
	requestLine               // gives the fields method and path
	clientValue               // an address or a host
	addressPort               // gives the field address; IPv6 may lack its brackets
	capturedList              // HAProxy's "{a|b} ", which gives the fields capture1 and so on
)

var variableKinds = map[string]variableKind{
	"status": numberValue, "bytes": numberValue, "body_bytes_sent": numberValue, "bytes_received": numberValue,
	"request_time": numberValue, "duration_ms": numberValue, "msec": numberValue,
	"time": timeValue, "start_time": timeValue, "time_local": timeValue, "time_iso8601": timeValue,
	"http_user_agent": textValue, "http_authorization": textValue, "user": userValue, "remote_user": userValue,
	"address": clientValue, "remote_addr": clientValue, "remote_host": clientValue,
	"request": requestLine, "address_port": addressPort, "captures": capturedList,
}

func newPattern(name string, tokens []token) pattern {
	p := pattern{name: name}
	var shapes []string
	for _, t := range tokens {
		switch last := len(p.variables) - 1; {
		case t.name == "" && last < 0:
			p.start = append(p.start, t.text...)
		case t.name == "":
			p.variables[last].end = append(p.variables[last].end, t.text...)
		case last < 0 || len(p.variables[last].end) > 0:
			p.variables, shapes = append(p.variables, variable{name: t.name}), append(shapes, t.text)
		case slices.Contains(pathNames, plainName(t.name)): // nothing parts $host$uri$args, so they are one field
			p.variables[last].name = t.name
		}
	}
	for i := range p.variables {
		v := &p.variables[i]
		if len(v.end) == 0 {
			v.end, v.isLast = []byte(" "), true
		}
		v.kind, v.inside = variableKinds[v.name], strings.Count(shapes[i], string(v.end))
	}
	return p
}

func (p pattern) newReader() format {
	p.names = fieldNames{}
	return &p
}

func (p *pattern) String() string { return p.name }

func (p *pattern) split(to []field, line []byte) ([]field, error) {
	rest, ok := bytes.CutPrefix(line, p.start)
	if !ok {
		return to, errFormat
	}
	for i := range p.variables {
		v := &p.variables[i]
		var value []byte
		switch n := p.measure(v, rest); {
		case v.isLast && (n < 0 || v.kind == textValue || v.kind == requestLine):
			value, rest = rest, nil
		case n < 0:
			return to, errFormat
		default:
			value, rest = rest[:n], rest[n+len(v.end):]
		}
		if v.kind == anyValue {
			to = append(to, field{v.name, value})
		} else if to, ok = p.appendValue(to, v, value); !ok {
			return to, errFormat
		}
	}
	return appendExtras(to, rest, p.names, firstExtra)
}

// measure returns the length of the value with which a text begins, or -1.
func (p *pattern) measure(v *variable, text []byte) int {
	first, inside := v.end[0], v.inside
	for n := 0; ; n++ {
		i := bytes.IndexByte(text[n:], first)
		if i < 0 {
			return -1
		}
		n += i
		switch rest := text[n:]; {
		case len(v.end) > 1 && !bytes.HasPrefix(rest, v.end):
		case first == '"' && p.hasEscapes && isEscaped(text, n):
		case inside > 0:
			inside--
		case first == ' ' && len(v.end) == 1 && n > 0 && text[n-1] == ',': // in a list of addresses
		case first == ' ' && len(rest) > 2 && rest[1] == ':' && rest[2] == ' ': // in nginx's list of upstreams
			n += 2
		case v.kind == userValue && string(v.end) == " [" && len(rest) > 2 && !isDigits(rest[2:3]):
		default:
			return n
		}
	}
}

// appendValue appends the fields that a value gives, and reports whether it suits its variable.
func (p *pattern) appendValue(to []field, v *variable, value []byte) (_ []field, ok bool) {
	switch v.kind {
	case numberValue:
		if string(value) == "-" && v.name == "bytes" {
			value = []byte("0")
		}
		isOther := func(c byte) bool { return (c < '0' || c > '9') && c != '.' && c != '-' && c != '+' }
		return append(to, field{v.name, value}), !slices.ContainsFunc(value, isOther)
	case timeValue:
		return append(to, field{v.name, value}), len(value) >= len("999999999")
	case requestLine:
		return appendRequest(to, value), true
	case clientValue:
		value, ok = clientIn(value)
		return append(to, field{v.name, value}), ok
	case addressPort:
		address := value[:max(0, bytes.LastIndexByte(value, ':'))]
		return append(to, field{"address", address}), bytes.IndexByte(address, ',') < 0 && isAddress(address) || isHostOrHash(address)
	case capturedList:
		list, _, more := bytes.Cut(bytes.TrimPrefix(value, []byte("{")), []byte("}"))
		for n := 1; more; n++ {
			value, list, more = bytes.Cut(list, []byte("|"))
			to = append(to, field{p.names.numbered("capture", n), value})
		}
		return to, true
	}
	return append(to, field{v.name, value}), true
}

// clientIn returns the client in a value that may have taken in words which the format lacks, such as a
// virtual host. Of several words, exactly one must be an address.
func clientIn(value []byte) (client []byte, ok bool) {
	var words, addresses int
	for rest := value; len(rest) > 0; words++ {
		var word []byte
		word, rest = cutList(rest)
		if word = bytes.Trim(word, `"`); isAddress(word) {
			client, addresses = word, addresses+1
		}
	}
	if words <= 1 && addresses == 0 { // a host name, a hash or nothing
		return value, true
	}
	return client, addresses == 1
}
