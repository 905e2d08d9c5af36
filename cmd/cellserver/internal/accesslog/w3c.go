package accesslog

import (
	"bytes"
	"slices"
	"strings"
)

// w3c is the format of IIS and CloudFront, in which a "#Fields:" line names the fields of the next
// lines. Its times are in UTC.
type w3c struct {
	names     []string
	separator byte // 0 until a line has shown it
}

func (*w3c) String() string { return "W3C log" }

func (w *w3c) split(to []field, line []byte) ([]field, error) {
	if names, ok := bytes.CutPrefix(line, []byte("#Fields:")); ok {
		w.names, w.separator = strings.Fields(string(names)), 0
	}
	switch {
	case bytes.HasPrefix(line, []byte("#")):
		return to, errNoData
	case len(w.names) == 0:
		return to, errFormat
	case w.separator == 0 && slices.Contains(line, '\t'):
		w.separator = '\t'
	case w.separator == 0:
		w.separator = ' '
	}
	if fields, err := w.appendValues(to, line, w.cutString); err == nil {
		return fields, nil
	}
	// IIS quotes nothing, so a quote that a client has sent is a part of the value.
	return w.appendValues(to, line, w.cutBare)
}

// appendValues fails unless the line has one value for each name.
func (w *w3c) appendValues(to []field, rest []byte, cut func([]byte) (value, rest []byte, more bool)) ([]field, error) {
	more := true
	for _, name := range w.names {
		if !more {
			return to, errFormat
		}
		f := field{name: name}
		f.value, rest, more = cut(rest)
		to = append(to, f)
	}
	if len(bytes.TrimLeft(rest, " ")) > 0 {
		return to, errFormat
	}
	return to, nil
}

// cutBare cuts a value without quotes. A list of addresses is one value.
func (w *w3c) cutBare(text []byte) (value, rest []byte, more bool) {
	if w.separator == ' ' {
		value, rest = cutList(text)
		return value, rest, len(value) < len(text)
	}
	return bytes.Cut(text, []byte{w.separator})
}

// cutString is like cutBare, but also reads a value in quotes, within which a quote is doubled.
func (w *w3c) cutString(text []byte) (value, rest []byte, more bool) {
	if !bytes.HasPrefix(text, []byte(`"`)) {
		return w.cutBare(text)
	}
	isOpen := false
	for i, c := range text {
		if c == '"' {
			isOpen = !isOpen
		}
		isLast := i == len(text)-1
		if c == '"' && !isOpen && (isLast || text[i+1] == w.separator) {
			return bytes.ReplaceAll(text[1:i], []byte(`""`), []byte(`"`)), text[min(i+2, len(text)):], !isLast
		}
	}
	return w.cutBare(text)
}
