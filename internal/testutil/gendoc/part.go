package gendoc

import (
	"os"
	"strings"
	"testing"
)

// WantCurrent fails unless the named part of the page has this text. With CELLSERVER_WRITE_DOCS set,
// it writes the text there instead.
func WantCurrent(t testing.TB, page, name, text string) {
	t.Helper()
	content, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	start, end := "<!-- generated: "+name+" -->\n", "<!-- end -->\n"
	before, rest, _ := strings.Cut(string(content), start)
	_, after, found := strings.Cut(rest, end)
	want := before + start + "\n" + text + "\n" + end + after
	switch {
	case !found:
		t.Fatalf("%s has no part %q", page, name)
	case os.Getenv("CELLSERVER_WRITE_DOCS") != "":
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	case string(content) != want:
		t.Errorf("the part %q of %s differs from the code: run make docs", name, page)
	}
}

// Table returns a Markdown table.
func Table(head []string, rows [][]string) string {
	var b strings.Builder
	for i, row := range append([][]string{head}, rows...) {
		for _, cell := range row {
			b.WriteString("| " + strings.ReplaceAll(cell, "|", `\|`) + " ")
		}
		b.WriteString("|\n")
		if i == 0 {
			b.WriteString(strings.Repeat("| --- ", len(head)) + "|\n")
		}
	}
	return b.String()
}

// Code returns the texts that are not empty as a list of code spans.
func Code(texts ...string) string {
	var spans []string
	for _, text := range texts {
		if text != "" {
			spans = append(spans, "`"+text+"`")
		}
	}
	return strings.Join(spans, ", ")
}
