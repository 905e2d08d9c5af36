package cli

import (
	"errors"
	"slices"
	"strings"
)

// ErrReported makes the program exit with 1 and say no more, because the command's output has said why.
var ErrReported = errors.New("the output says what is wrong")

// A Command is what the program does instead of serving. Its texts mark code with backticks.
type Command struct {
	Name      string
	Aliases   []string
	Arguments string // for the usage line
	Summary   string // an order in lower case, of up to 66 characters
	Details   string // a paragraph on each line
	Page      string // below docs; if set, the reference page links to it in place of Details

	Options  []Option
	Shared   []Option // that other commands have too, so the reference page lists them once
	Unparsed bool     // all arguments go to Run as they are

	Run func(*Call) error
}

// An Option may stand anywhere among the arguments, with one hyphen or two, and may be repeated.
type Option struct {
	Name      string // without hyphens
	Value     string // what the help calls its value; empty if it takes none
	Help      string // an order in lower case
	TakesRest bool   // it must come first, and all after it are plain arguments
}

// JSON is the option that Call.Print reads.
var JSON = Option{Name: "json", Help: "print JSON"}

// String returns the option as the help shows it.
func (o Option) String() string { return strings.TrimSpace("--" + o.Name + " " + o.Value) }

// Names returns the name and the aliases.
func (c *Command) Names() []string { return append([]string{c.Name}, c.Aliases...) }

// AllOptions returns the command's own options, and then the shared ones.
func (c *Command) AllOptions() []Option { return slices.Concat(c.Options, c.Shared) }

// Synopsis returns the usage line.
func (c *Command) Synopsis() string {
	return strings.TrimSpace("cellserver " + c.Name + " " + c.Arguments)
}
