package help

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/term"
	"github.com/cellserver/cellserver/internal/config"
)

const (
	synopsis = "[/path/to/redis.conf | -] [--directive value]... [-]"
	about    = "A rate limiter that speaks Redis's protocol: CL.THROTTLE key max_burst count period [quantity]."
	language = "The configuration file has the format of redis.conf, and - reads it from standard input.\n" +
		"The file cellserver.conf explains every directive that has an effect."
	example = `Start a server. Then, in another terminal, allow user123 16 calls at once and 30 more every 60 seconds:
  cellserver --port 7379
  redis-cli -p 7379 CL.THROTTLE user123 15 30 60
The reply has five numbers: 0 if allowed or 1 if refused, the limit, the calls left, the seconds to wait (-1 if allowed), and the seconds until the limit is full again.`
)

// help prints the usage of the program, or of the command that the first argument names.
func (t *Table) help(call *cli.Call) error {
	if len(call.Args) == 0 {
		t.explainProgram(call.Out)
		return nil
	}
	c := t.Find(call.Args[0])
	if c == nil {
		return errors.New("there is no such command; cellserver help lists the commands and directives")
	}
	explain(call.Out, c)
	return nil
}

func (t *Table) explainProgram(out io.Writer) {
	fmt.Fprintf(out, "Usage: cellserver %s\n       cellserver COMMAND [--help]\n\n", synopsis)
	paragraphs(out, about+"\n\nExample:\n"+example+"\n\nCommands:")
	for _, c := range t.commands {
		term.Definition(out, 14, strings.Join(c.Names(), ", "), c.Summary)
	}
	paragraphs(out, "\n"+language+"\n\nCommon directives:")
	for _, o := range config.Options() {
		term.Definition(out, 30, o.Name, o.Help)
	}
}

func explain(out io.Writer, c *cli.Command) {
	term.Paragraph(out, "Usage: ", c.Synopsis())
	paragraphs(out, "\n"+sentence(c.Summary))
	for line := range strings.Lines(c.Details) {
		paragraphs(out, "\n"+plain(line))
	}
	for i, o := range c.AllOptions() {
		if i == 0 {
			paragraphs(out, "\nOptions:")
		}
		term.Definition(out, 22, o.String(), plain(o.Help))
	}
}

// paragraphs wraps each line of a text.
func paragraphs(out io.Writer, text string) {
	for line := range strings.Lines(text) {
		term.Paragraph(out, "", strings.TrimSuffix(line, "\n"))
	}
}

// plain removes the marks of code, which only Markdown needs.
func plain(text string) string { return strings.ReplaceAll(text, "`", "") }

func sentence(text string) string { return strings.ToUpper(text[:1]) + text[1:] + "." }
