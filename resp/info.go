package resp

import (
	"strconv"
	"strings"
)

// Info is a reply to INFO or CLUSTER INFO.
type Info struct {
	Fields   map[string]string
	Sections map[string]bool // by their names in lower case
	Modules  []string        // their names, which Fields cannot hold, since all their lines begin with "module:"
}

// ParseInfo reads the text of such a reply. It skips the lines that are neither a heading nor a field.
func ParseInfo(text string) Info {
	in := Info{Fields: map[string]string{}, Sections: map[string]bool{}}
	for line := range strings.Lines(strings.TrimPrefix(text, "txt:")) { // RESP3 names the format
		line = strings.TrimSpace(line)
		section, isHeading := strings.CutPrefix(line, "# ")
		name, value, isField := strings.Cut(line, ":")
		switch {
		case isHeading:
			in.Sections[strings.ToLower(section)] = true
		case name == "module":
			in.Modules = append(in.Modules, InfoPairs(value)["name"])
		case isField:
			in.Fields[name] = value
		}
	}
	return in
}

// Int returns a field's number, or 0 if there is no such field.
func (in Info) Int(name string) int64 {
	n, _ := strconv.ParseInt(in.Fields[name], 10, 64)
	return n
}

// InfoPairs reads the value of a field, such as keys=3,expires=1.
func InfoPairs(value string) map[string]string {
	found := map[string]string{}
	for pair := range strings.SplitSeq(value, ",") {
		if name, text, ok := strings.Cut(pair, "="); ok {
			found[name] = text
		}
	}
	return found
}
