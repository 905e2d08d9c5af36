package term

import (
	"slices"
	"strings"
	"testing"
)

func TestTable(t *testing.T) {
	var out strings.Builder
	Table(&out, []string{">N", "NAME", "BY"}, [][]string{{"10", "a\x1b\u202e", "x"}, {"1", "東京", "y"}})
	if want := " N  NAME         BY\n10  a\\x1b\\u202e  x\n 1  東京         y\n"; out.String() != want {
		t.Errorf("\n%s", &out)
	}
}

func TestLongTextsStayWholeAndFit(t *testing.T) {
	var out strings.Builder
	long := strings.Repeat("k", Width-2)
	Table(&out, []string{">N", "NAME", "BY"}, [][]string{{"100", long, long}})
	Paragraph(&out, "- ", "a "+long+" b")
	isTooLong := func(line string) bool { return len(line) > Width }
	if text := out.String(); strings.Count(text, long) != 3 || slices.ContainsFunc(strings.Split(text, "\n"), isTooLong) {
		t.Errorf("\n%s", text)
	}
}
