package compat_test

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/realredis"
	"github.com/cellserver/cellserver/internal/testenv"
)

// docSection returns the text between a heading of a page in docs/ and the next heading.
func docSection(t *testing.T, page, heading string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "docs", page))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	return section
}

// codeBlocks returns the fenced blocks between a heading of a page in docs/ and the next heading.
// The caller says how many it runs, so a step that is added there cannot go untested. A block that names
// no language shows output, and is left out.
func codeBlocks(t *testing.T, page, heading string, want int) (blocks []string) {
	t.Helper()
	section := docSection(t, page, heading)
	for _, block := range regexp.MustCompile("(?s)```\\w+\n(.*?) *```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, block[1])
	}
	if len(blocks) != want {
		t.Fatalf("%s has %d code blocks under %q, want %d", page, len(blocks), heading, want)
	}
	return blocks
}

// run runs a script in a shell that is set up as the runbooks say, with more variables as
// NAME=value. The test ends if a command fails.
func (f *fleet) run(script string, variables ...string) (output string) {
	t := f.t
	t.Helper()
	realredis.Tool(t, "redis-cli")
	dir := t.TempDir()
	if err := os.Symlink(binary(t, false), filepath.Join(dir, "cellserver")); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()
	setup := codeBlocks(t, "operate/runbooks.md", "Before you start", 2)[0]
	shell := testenv.CommandContext(ctx, "sh", "-euc", setup+script)
	shell.Dir = dir
	shell.Env = slices.Concat(os.Environ(), variables, []string{
		"PATH=" + dir + ":" + os.Getenv("PATH"), "TMPDIR=" + dir, "REDISCLI_AUTH=" + f.password,
	})
	// A script that fails can leave a server behind. So it gets a process group, and a file for its
	// output, since a pipe would stay open.
	log, err := os.Create(filepath.Join(dir, "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	shell.Stdout, shell.Stderr = log, log
	testenv.EndWithTest(t, shell)
	failure := shell.Run()
	out, err := os.ReadFile(log.Name())
	if err != nil {
		t.Fatal(err)
	}
	if failure != nil {
		const shownBytes = 4000 // redis-cli can print a line per slot
		t.Fatalf("%s\nwith %q: %v\n%s", script, variables, failure, out[max(0, len(out)-shownBytes):])
	}
	return string(out)
}
