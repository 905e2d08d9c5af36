package accesslog

import (
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/policy/describe"
)

// A Reading shows by one line how some files were read.
type Reading struct {
	Format    string      `json:"format"`
	Wrappings []string    `json:"wrappings,omitempty"`
	Files     int64       `json:"files"`
	File      string      `json:"file"`
	Line      int64       `json:"line"`
	Fields    []RoleField `json:"fields"`

	roles  string // the field of each role
	values int    // how many of the fields the line has
}

// A RoleField is the field that has a role. Its texts are as describe.Name writes them.
type RoleField struct {
	Role  string `json:"role"`
	Field string `json:"field"` // "" if the log has none
	Value string `json:"value"`
}

// The example is chosen from the first calls of a file, and from a few of the rest.
const firstExamples, exampleEvery = 200, 997

// maxExampleBytes cuts a value that would fill the screen.
const maxExampleBytes = 200

// offerExample shows the current line in the file's Reading if it has more values than the last one.
func (s *source) offerExample(e *entry, from *role) {
	fields, values := s.in.fields, 0
	for _, r := range s.roles() {
		if !isAbsent(r.value(fields)) {
			values++
		}
	}
	if values <= s.reading.values {
		return
	}
	s.reading = Reading{Format: s.format.String(), Files: 1, File: s.name, Line: e.line, values: values}
	for _, w := range s.wrappings {
		s.reading.Wrappings = append(s.reading.Wrappings, w.name)
	}
	s.reading.add("caller", from.name, string(e.caller))
	for i, r := range s.roles() {
		s.reading.roles += strings.ToLower(r.name) + "\n"
		label, name, value := roleLabels[i], r.name, string(r.value(fields))
		switch {
		case r == &s.path && name == "":
			s.reading.add(label, "", "")
		case r == &s.key, r == from && value == string(e.caller):
			continue
		case r == &s.path:
			value = string(s.target())
		case r == &s.method:
			value, _, _ = strings.Cut(value, " ")
		case r == &s.time && s.date.name != "" && isTimeOfDay([]byte(value)):
			name, value = s.date.name+", "+name, string(s.date.value(fields))+" "+value
		case r == &s.duration && needsUnit([]byte(value)):
			value += " " + strings.TrimPrefix(s.durationUnit.String(), "1")
		}
		if name != "" {
			s.reading.add(label, name, value)
		}
	}
}

func (r *Reading) add(role, name, value string) {
	shown := func(text string) string {
		if len(text) > maxExampleBytes {
			text = strings.ToValidUTF8(text[:maxExampleBytes], "") + "…"
		} else if text == "" {
			return ""
		}
		return describe.Name(text)
	}
	r.Fields = append(r.Fields, RoleField{role, shown(name), shown(value)})
}

func (l *Log) addReading(r Reading) {
	i := slices.IndexFunc(l.Readings, func(other Reading) bool {
		return other.Format == r.Format && slices.Equal(other.Wrappings, r.Wrappings) && other.roles == r.roles
	})
	if i < 0 {
		l.Readings = append(l.Readings, r)
	} else {
		l.Readings[i].Files++
	}
}
