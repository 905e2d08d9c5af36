package help

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
	"github.com/cellserver/cellserver/internal/server/serverid"
)

// A Table has all commands of the program.
type Table struct{ commands []cli.Command }

// NewTable returns a table of these commands, and of those that explain the program.
func NewTable(commands ...cli.Command) *Table {
	t := &Table{}
	t.commands = slices.Concat(commands, []cli.Command{
		{Name: "completion", Arguments: "bash|zsh|fish", Summary: "print a shell's completion script", Run: t.completion},
		{Name: "man", Summary: "print the man page", Unparsed: true, Run: t.manual},
		{Name: "help", Aliases: []string{"--help", "-h"}, Arguments: "[COMMAND]", Summary: "explain the program or a command", Unparsed: true, Run: t.help},
		{Name: "version", Aliases: []string{"--version", "-v"}, Summary: "print the version", Run: printVersion},
	})
	return t
}

// Find returns the command of that name or alias, or nil.
func (t *Table) Find(name string) *cli.Command {
	for i := range t.commands {
		if slices.Contains(t.commands[i].Names(), name) {
			return &t.commands[i]
		}
	}
	return nil
}

// Run runs or explains the command that the first argument names, which must exist.
func (t *Table) Run(args []string, streams cli.Streams) error {
	c := t.Find(args[0])
	if args[0] == "-h" && len(args) > 2 && !strings.HasPrefix(args[1], "-") {
		return errors.New("-h takes no host; name the command first, as in cellserver status --url redis://HOST:PORT")
	}
	if strings.HasPrefix(args[0], "-") { // as in Redis, nothing counts after --help or --version
		args = args[:1]
	}
	call, err := c.Parse(args[1:], streams)
	if errors.Is(err, cli.ErrHelp) {
		explain(streams.Out, c)
		return nil
	} else if err != nil {
		return err
	}
	return c.Run(call)
}

func printVersion(call *cli.Call) error {
	_, err := fmt.Fprintln(call.Out, serverid.VersionLine())
	return err
}
