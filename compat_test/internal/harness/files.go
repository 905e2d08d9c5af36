package harness

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// ReadText returns the content of a file that must exist.
func ReadText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// ShippedPolicyArguments returns the flags that give a server deploy/policies.conf.
func ShippedPolicyArguments(t *testing.T) []string {
	policies, err := filepath.Abs("../../deploy/policies.conf")
	if err != nil {
		t.Fatal(err)
	}
	return []string{"--policy-file", policies}
}

// WriteText creates or replaces a file.
func WriteText(t testing.TB, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// DocSection returns the text between a heading of a page in docs/ and the next heading.
func DocSection(t *testing.T, page, heading string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../..", "docs", page))
	if err != nil {
		t.Fatal(err)
	}
	_, section, found := strings.Cut(string(text), "# "+heading+"\n")
	if !found {
		t.Fatalf("%s has no heading %q", page, heading)
	}
	section, _, _ = strings.Cut(section, "\n#")
	return section
}

// CodeBlocks returns the fenced blocks between a heading of a page in docs/ and the next heading.
// The caller says how many it runs, so a step that is added there cannot go untested. A block that names
// no language shows output, and is left out.
func CodeBlocks(t *testing.T, page, heading string, want int) (blocks []string) {
	t.Helper()
	section := DocSection(t, page, heading)
	for _, block := range regexp.MustCompile("(?s)```\\w+\n(.*?) *```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, block[1])
	}
	if len(blocks) != want {
		t.Fatalf("%s has %d code blocks under %q, want %d", page, len(blocks), heading, want)
	}
	return blocks
}
