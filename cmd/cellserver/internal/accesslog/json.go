package accesslog

import (
	"bytes"
	"encoding/json/jsontext"
)

// jsonLines has an object on each line. A nested field is named by its path, as in request.client_ip.
// An array, in which Caddy has a header's lines, stands for its first element.
type jsonLines struct {
	names  fieldNames
	path   []byte
	fields []field

	line    []byte
	input   bytes.Buffer // the decoder reads this type without a copy
	decoder jsontext.Decoder
}

// maxPathBytes keeps a line of deeply nested fields from taking the square of its size.
const maxPathBytes = 256

// asLogged accepts what servers write about a request, whose headers may repeat and have any bytes.
var asLogged = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}

func (*jsonLines) String() string { return "JSON lines" }

func (j *jsonLines) split(to []field, line []byte) ([]field, error) {
	if line = bytes.TrimSpace(line); len(line) == 0 || line[0] != '{' {
		return to, errFormat
	}
	j.fields, j.path, j.line, j.input = to, j.path[:0], line, *bytes.NewBuffer(line)
	j.decoder.Reset(&j.input, asLogged...)
	if j.walk('{') != nil || j.decoder.InputOffset() < int64(len(line)) {
		return to, errFormat
	}
	return j.fields, nil
}

// walk collects the fields of the next value, which is of that kind. Unlike decoding into a map, it keeps
// their order and allocates nothing.
func (j *jsonLines) walk(kind jsontext.Kind) error {
	if kind != '{' && kind != '[' {
		value, err := j.readText()
		if len(j.path) <= maxPathBytes {
			j.fields = append(j.fields, field{j.names.of(j.path[1:]), bytes.TrimSpace(value)})
		}
		return err
	}
	_, err := j.decoder.ReadToken()
	for parent := len(j.path); err == nil; j.path = j.path[:parent] {
		next := j.decoder.PeekKind()
		if next == '}' || next == ']' {
			_, err = j.decoder.ReadToken()
			break
		}
		if kind == '{' {
			name, err := j.readText()
			if err != nil {
				return err
			}
			j.path, next = append(append(j.path, '.'), name...), j.decoder.PeekKind()
		}
		err = j.walk(next)
	}
	return err
}

// readText returns the next string, number or literal. Null is empty.
func (j *jsonLines) readText() ([]byte, error) {
	raw, err := j.decoder.ReadValue()
	if err != nil || raw[0] == 'n' {
		return nil, err
	}
	end := int(j.decoder.InputOffset())
	text := j.line[end-len(raw) : end] // raw is valid only until the next read
	if text[0] == '"' {
		text = unquoteJSON(text)
	}
	return text, nil
}

// cutJSONString decodes the string with which a text begins.
func cutJSONString(text []byte) (value, rest []byte) {
	_, rest, ok := cutQuoted(text)
	if !ok {
		return nil, nil
	}
	return unquoteJSON(text[:len(text)-len(rest)]), rest
}

// unquoteJSON returns nothing if an escape is invalid.
func unquoteJSON(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	plain, err := jsontext.AppendUnquote(make([]byte, 0, len(quoted)), quoted)
	if err != nil && !jsontext.Value(quoted).IsValid(asLogged...) { // otherwise it has only replaced invalid UTF-8
		return nil
	}
	return plain
}

// An objectScanner finds the end of a JSON object that may come in pieces.
type objectScanner struct {
	depth               int
	inString, isEscaped bool
}

// scan returns the length of a text up to the object's end, or 0 if that is still to come.
func (s *objectScanner) scan(text []byte) int {
	for i, c := range text {
		switch {
		case s.isEscaped:
			s.isEscaped = false
		case s.inString:
			s.inString, s.isEscaped = c != '"' && c != '\n', c == '\\'
		case c == '"':
			s.inString = true
		case c == '{':
			s.depth++
		case c == '}' && s.depth <= 1:
			return i + 1
		case c == '}':
			s.depth--
		}
	}
	return 0
}
