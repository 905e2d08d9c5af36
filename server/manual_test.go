package server

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/command"
)

// manualTime is the instant at which the examples of docs/COMMANDS.md run.
var manualTime = time.Date(2026, time.January, 1, 12, 0, 0, 0, time.UTC)

// manualExample matches an example. In it, a line that begins with "> " is a command, and the lines
// up to the next command are its reply.
var manualExample = regexp.MustCompile("(?s)```redis(\n> .*?)```")

// manualSections returns the text of each section of docs/COMMANDS.md, by heading.
func manualSections(t *testing.T) map[string]string {
	t.Helper()
	page, err := os.ReadFile("../docs/COMMANDS.md")
	if err != nil {
		t.Fatal(err)
	}
	sections := map[string]string{}
	for section := range strings.SplitSeq(string(page), "\n## ") {
		heading, text, _ := strings.Cut(section, "\n")
		sections[heading] += text
	}
	return sections
}

// TestManualExamples runs each example of docs/COMMANDS.md on a new server and compares the replies.
func TestManualExamples(t *testing.T) {
	for heading, text := range manualSections(t) {
		examples := manualExample.FindAllStringSubmatch(text, -1)
		if strings.Count(text, "```") != 2*len(examples) {
			t.Errorf("%s: a fenced block is not an example that can be run", heading)
		}
		for _, example := range examples {
			t.Run(heading, func(t *testing.T) {
				c := dial(t, startFrozenServer(t, manualTime, nil))
				for _, step := range strings.Split(example[1], "\n> ")[1:] {
					call, reply, _ := strings.Cut(step, "\n")
					want := strings.Join(strings.Fields(reply), " ")
					want = strings.Replace(want, "(error) ", "-", 1)
					if got := c.run(call); got != want {
						t.Errorf("%s\nserver: %s\nmanual: %s", call, got, want)
					}
				}
			})
		}
	}
}

// TestManualHasEveryCommand checks that each CL. command has a section with its syntax and an example.
func TestManualHasEveryCommand(t *testing.T) {
	var documented, served []string
	for heading, text := range manualSections(t) {
		if !strings.HasPrefix(heading, "CL.") {
			continue
		}
		for name := range strings.SplitSeq(heading, ", ") {
			documented = append(documented, name)
			if !strings.Contains(text, "\n    "+name+" ") {
				t.Errorf("%s has no syntax line", name)
			}
			if !strings.Contains(text, "\n> "+name+" ") {
				t.Errorf("%s has no example", name)
			}
		}
	}
	for _, c := range command.All() {
		if strings.HasPrefix(c.Name, "cl.") {
			served = append(served, strings.ToUpper(c.Name))
		}
	}
	slices.Sort(documented)
	slices.Sort(served)
	if !slices.Equal(documented, served) {
		t.Errorf("the manual has sections for\n%v\nthe command table has\n%v", documented, served)
	}
}
