package clients_test

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// This file makes programs of the code in the docs and the templates in clients/recipes.

// tableRows returns the cells of the table under a heading of a page in docs/, without its head. The
// caller says how many rows it runs, so one that is added there cannot go untested.
func tableRows(t *testing.T, page, heading string, want int) (rows [][]string) {
	t.Helper()
	section := harness.DocSection(t, page, heading)
	for _, line := range regexp.MustCompile(`(?m)^\| (.*) \|$`).FindAllStringSubmatch(section, -1) {
		rows = append(rows, strings.Split(line[1], " | "))
	}
	if len(rows)-2 != want {
		t.Fatalf("%s has %d table rows under %q, want %d", page, len(rows)-2, heading, want)
	}
	return rows[2:]
}

// codeSpans returns what is between backticks.
func codeSpans(text string) (spans []string) {
	for _, span := range regexp.MustCompile("`([^`]*)`").FindAllStringSubmatch(text, -1) {
		spans = append(spans, span[1])
	}
	return spans
}

// recipeProgram fills in a template, and returns the command that runs it with the real library.
// fills are pairs of a placeholder and its code.
func recipeProgram(t *testing.T, template string, fills ...string) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("recipes", template+".in"))
	if err != nil {
		t.Fatal(err)
	}
	extension := filepath.Ext(template)
	source := filepath.Join(t.TempDir(), "recipe"+extension)
	if err := os.WriteFile(source, []byte(strings.NewReplacer(fills...).Replace(string(text))), 0o600); err != nil {
		t.Fatal(err)
	}
	switch extension {
	case ".go":
		if err := testenv.RunIn("go", "go", "build", "-o", source+".exe", source); err != nil {
			t.Fatal(err)
		}
		return []string{source + ".exe"}
	case ".java":
		realredis.Tool(t, "javac")
		installed, err := harness.InstalledClients()
		if err != nil {
			realredis.Missing(t, err)
		}
		harness.NeedInstalled(t, filepath.Join(installed, "java"), "pom.xml")
		libraries := filepath.Join(installed, "java", "lib", "*")
		return []string{"java", "-XX:TieredStopAtLevel=1", "-cp", libraries, source}
	}
	folder := map[string]string{".py": "python", ".cjs": "node", ".php": "php", ".rb": "ruby"}[extension]
	program := languageIn(folder).program(t)
	program[len(program)-1] = source // in place of the language's main program
	return program
}

// runRecipe runs a program against the server at an address. It must end by printing ok.
func runRecipe(t *testing.T, program []string, address string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), clientPatience)
	defer cancel()
	_, port, _ := net.SplitHostPort(address)
	command := testenv.CommandContext(ctx, program[0], program[1:]...)
	command.Env = append(os.Environ(), "CELLSERVER_PORT="+port)
	var stderr strings.Builder
	command.Stderr = &stderr
	if out, err := command.Output(); err != nil || !strings.HasSuffix(string(out), "ok\n") {
		t.Fatalf("%v\n%s\n%s", err, out[max(0, len(out)-500):], &stderr)
	}
}
