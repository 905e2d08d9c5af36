package help

import (
	"fmt"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
)

// Markdown returns the commands for a page in docs/reference. It leaves their options to --help.
func (t *Table) Markdown() string {
	var sections, others strings.Builder
	for _, c := range t.commands {
		summary := sentence(c.Summary)
		if c.Page != "" {
			summary = fmt.Sprintf("[%s](../%s)", summary, c.Page)
		} else if c.Details != "" {
			summary += " " + strings.ReplaceAll(c.Details, "\n", "\n\n")
		}
		if len(c.Options) == 0 && (c.Page != "" || c.Details == "") {
			fmt.Fprintf(&others, "- `%s`: %s\n", c.Synopsis(), summary)
			continue
		}
		fmt.Fprintf(&sections, "## %s\n\n    %s\n\n%s\n\n", c.Name, c.Synopsis(), summary)
	}
	return sections.String() + "## Other commands\n\n" + others.String()
}

// MarkdownOptions returns options as a list.
func MarkdownOptions(options []cli.Option) string {
	var b strings.Builder
	for _, o := range options {
		fmt.Fprintf(&b, "- `%s`: %s\n", o, sentence(o.Help))
	}
	return b.String()
}
