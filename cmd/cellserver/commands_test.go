package main

import (
	"os"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/help"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/term"
	"github.com/cellserver/cellserver/internal/testutil/gendoc"
)

func TestGeneratedDocs(t *testing.T) {
	const page = "../../docs/reference/command-line.md"
	gendoc.WantCurrent(t, page, "options", help.MarkdownOptions(remote.ReportOptions))
	gendoc.WantCurrent(t, page, "commands", commands.Markdown())
}

func TestHelpFitsATerminal(t *testing.T) {
	for _, name := range []string{"", "status", "top", "usage", "check", "sync", "restore", "ping"} {
		var out strings.Builder
		if err := commands.Run(strings.Fields(name+" --help"), cli.Streams{Out: &out}); err != nil {
			t.Fatal(err)
		}
		for line := range strings.SplitSeq(out.String(), "\n") {
			if len(line) > term.Width {
				t.Errorf("%s: %q", name, line)
			}
		}
	}
}

func TestFileNamedLikeACommand(t *testing.T) {
	for _, row := range []struct {
		args, content string
		serves        bool
	}{
		{"status", "port 7000\n", true},
		{"top --port 7000", "", true},
		{"status", "", false}, // the shell has just made it, for the output
		{"status --json", "port 7000\n", false},
		{"usage acme", "port 7000\n", false},
		{"version", "1.2.3\n", false},
		{"ping", "port 7000\n", false},
	} {
		t.Chdir(t.TempDir())
		args := strings.Fields(row.args)
		if err := os.WriteFile(args[0], []byte(row.content), 0o600); err != nil {
			t.Fatal(err)
		}
		if namesConfigFile(args) != row.serves {
			t.Errorf("%+v", row)
		}
	}
}
