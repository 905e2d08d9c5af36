package help

import (
	"fmt"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/version"
)

// manual prints the text of --help as a manual page, in the macros of man(7).
func (t *Table) manual(call *cli.Call) error {
	var b strings.Builder
	fmt.Fprintf(&b, ".TH CELLSERVER 1 \"\" \"cellserver %s\"\n", version.Number)
	fmt.Fprintf(&b, ".SH NAME\ncellserver \\- rate limiter that speaks Redis's protocol\n")
	fmt.Fprintf(&b, ".SH SYNOPSIS\n.B cellserver\n%s\n.br\n.B cellserver\n.I command\n", roff(synopsis))
	fmt.Fprintf(&b, ".SH DESCRIPTION\n%s\n.PP\n%s\n", roff(about), roff(language))
	b.WriteString(".SH EXAMPLE\n")
	for line := range strings.Lines(example + "\n") {
		b.WriteString(roff(line))
		if strings.HasPrefix(line, " ") { // a command
			b.WriteString(".br\n")
		}
	}
	b.WriteString(".SH COMMANDS\n")
	for _, c := range t.commands {
		fmt.Fprintf(&b, ".TP\n\\fB%s\\fR\n%s\n.IP\n%s\n", roff(strings.Join(c.Names(), ", ")), roff(c.Summary), roff(c.Synopsis()))
		for line := range strings.Lines(c.Details) {
			fmt.Fprintf(&b, ".IP\n%s\n", roff(plain(strings.TrimSpace(line))))
		}
		for _, o := range c.AllOptions() {
			fmt.Fprintf(&b, ".RS\n.TP\n\\fB%s\\fR\n%s\n.RE\n", roff(o.String()), roff(plain(o.Help)))
		}
	}
	b.WriteString(".SH DIRECTIVES\n")
	for _, o := range config.Options() {
		fmt.Fprintf(&b, ".TP\n.B %s\n%s\n", roff(o.Name), roff(o.Help))
	}
	b.WriteString(".SH SIGNALS\nSIGTERM and SIGINT end the server after a last snapshot, SIGHUP makes it read its certificates and its policy file again.\n")
	fmt.Fprint(call.Out, b.String())
	return nil
}

// roff escapes a line of text for a manual page: hyphens stay what can be typed, and no line is taken for a macro.
func roff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`).Replace(text)
	if strings.HasPrefix(text, ".") || strings.HasPrefix(text, "'") {
		text = `\&` + text
	}
	return text
}
