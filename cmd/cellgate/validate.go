package main

import (
	"errors"
	"flag"
	"fmt"
	"io"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/service"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/watch"
)

const validateUsage = `Usage: cellgate validate [--merge-domains] [--strict] PATH...

Checks rule files, or directories of them, as a start would. Without a PATH it checks those that
the environment names. It exits with 1 if they are faulty or, with --strict, cause a warning.
`

func validate(args, environ []string, out io.Writer) error {
	flags := newRuleFlags()
	strict := flags.Bool("strict", false, "")
	paths, err := flags.parse(args)
	if err != nil {
		return err
	}
	for _, path := range paths {
		flags.passOn = append(flags.passOn, "--rules="+path)
	}
	_, set, err := flags.load(environ)
	if err != nil {
		return err
	}
	for _, warning := range set.Warnings {
		fmt.Fprintln(out, "warning:", warning)
	}
	if *strict && len(set.Warnings) > 0 {
		return errors.New("there are warnings")
	}
	count := 0
	for range set.Rules() {
		count++
	}
	fmt.Fprintf(out, "ok: %s in %s\n", plural(count, "rule"), plural(len(set.Domains()), "domain"))
	return nil
}

func plural(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// ruleFlags are the flags of a command that reads rules as the service would.
type ruleFlags struct {
	*flag.FlagSet
	passOn []string // to settings.Load
}

func newRuleFlags() *ruleFlags {
	f := &ruleFlags{FlagSet: flag.NewFlagSet("", flag.ContinueOnError)}
	f.SetOutput(io.Discard)
	f.Func("rules", "", f.pass("rules"))
	f.BoolFunc("merge-domains", "", f.pass("merge-domains"))
	return f
}

func (f *ruleFlags) pass(name string) func(string) error {
	return func(value string) error {
		f.passOn = append(f.passOn, "--"+name+"="+value)
		return nil
	}
}

// parse returns the arguments that are not flags, wherever they stand.
func (f *ruleFlags) parse(args []string) (others []string, err error) {
	for {
		if err := f.Parse(args); err != nil || f.NArg() == 0 {
			return others, err
		}
		others, args = append(others, f.Arg(0)), f.Args()[1:]
	}
}

func (f *ruleFlags) load(environ []string) (*settings.Settings, *rules.Set, error) {
	config, err := settings.Load(f.passOn, environ)
	if errors.Is(err, settings.ErrNoRules) || err == nil && config.Rules.XDS != nil {
		err = errors.New("no rule files are named; see --help")
	}
	if err != nil {
		return nil, nil, err
	}
	files, err := watch.Read(config.Rules.Paths, config.Rules.IgnoreDotFiles)
	if err != nil {
		return nil, nil, err
	}
	if len(files) == 0 {
		return nil, nil, fmt.Errorf("there are no files in %s", config.Rules.Paths[0])
	}
	set, err := service.Compile(files, config)
	return config, set, err
}
