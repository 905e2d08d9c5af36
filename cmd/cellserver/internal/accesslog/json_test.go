package accesslog

import (
	"strings"
	"testing"
)

func TestJSONFields(t *testing.T) {
	const refused = "refused"
	j := &jsonLines{names: fieldNames{}} // one for all lines, since a damaged line must not affect the next
	for _, row := range [][2]string{
		{`{"a":{"b":1.50,"c":[true,{"d":null}]},"e":" x ","f":{}}`, "a.b=1.50 a.c=true a.c.d= e=x"},
		{`{"a":1,"a":2}`, "a=1 a=2"},
		{`{"a":{"b":"cut`, refused},
		{"{\"a\xff\":\"\xfe\"}", "a\xff=\xfe"},
		{`{"a":1}{"b":2}`, refused},
		{`{"\u0061":"\"\u00e9\/\ud800"}`, "a=\"é/\ufffd"},
		{"{\"a\":\"\xfe\\/b\"}", "a=\ufffd/b"},
		{`{"a":[1}}`, refused},
		{`{"a":1,}`, refused},
		{`{"a"}`, refused},
		{`{"a":"\x"}`, refused},
		{`web-1 {"a":1}`, refused},
		{" {\t\"a\" : [ ] , \"b\" : 2 } ", "b=2"},
	} {
		got := refused
		if fields, err := j.split(nil, []byte(row[0])); err == nil {
			var pairs []string
			for _, f := range fields {
				pairs = append(pairs, f.name+"="+string(f.value))
			}
			got = strings.Join(pairs, " ")
		}
		if got != row[1] {
			t.Errorf("%q: got %q, want %q", row[0], got, row[1])
		}
	}
}

// The start of a damaged line could pass for a whole one.
func TestDockerLineWithInvalidEscape(t *testing.T) {
	if inner, _, _ := cutDocker([]byte(`{"log":"start\x end\n","stream":"stdout"}`)); len(inner) > 0 {
		t.Errorf("got %q, want nothing", inner)
	}
}
