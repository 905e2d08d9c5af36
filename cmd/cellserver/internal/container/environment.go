package container

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/config"
)

// This file applies the settings that the images which this one replaces take from their environment.

// A setting is what one variable adds to the server's command.
type setting struct {
	variable string
	options  []string
}

// optionVariables hold options. Valkey's image lets its variable override the command. The images of Redis Stack
// and Bitnami ignore theirs beside a command, so there the command wins.
var optionVariables = []struct {
	name             string
	overridesCommand bool
}{{"REDIS_ARGS", false}, {"REDIS_EXTRA_FLAGS", false}, {"VALKEY_EXTRA_FLAGS", true}}

// withEnvironment returns the server's arguments with the options of the environment, and notes their variables in c.
// command is the arguments as the container gave them, and args begins with a file, with "-" or with an option.
func withEnvironment(c *config.Config, command, args []string) ([]string, error) {
	var before, after []setting
	if len(command) == 0 {
		var err error
		if before, err = bitnamiSettings(); err != nil {
			return nil, err
		}
	}
	for _, v := range optionVariables {
		// As in those images, white space splits the value, and quotes mean nothing.
		switch s := (setting{v.name, strings.Fields(os.Getenv(v.name))}); {
		case len(s.options) == 0, isPartOf(command, s.options):
		case v.overridesCommand:
			after = append(after, s)
		default:
			before = append(before, s)
		}
	}
	for _, s := range slices.Concat(before, after) {
		if err := s.check(); err != nil {
			return nil, fmt.Errorf("the environment variable %s: %w", s.variable, err)
		}
		c.Notes = append(c.Notes, "Applied the environment variable "+s.variable)
	}
	first, end := 0, len(args)
	if !strings.HasPrefix(args[0], "--") {
		first++
	}
	if end > first && endsWithStdin(args) {
		end--
	}
	return slices.Concat(args[:first], optionsOf(before), args[first:end], optionsOf(after), args[end:]), nil
}

// isPartOf reports whether a command has the options already, as in sh -c 'redis-server $REDIS_ARGS'. Some directives
// may not be given twice. On its way, the variable may have lost quotes, or have stayed one argument.
func isPartOf(command, options []string) bool {
	plain := func(words []string) string {
		text := strings.NewReplacer(`"`, "", `'`, "").Replace(strings.Join(words, " "))
		return " " + strings.Join(strings.Fields(text), " ") + " "
	}
	return strings.Contains(plain(command), plain(options))
}

// check finds the faults of the options by themselves, so that an error can name their variable.
func (s setting) check() error {
	if !strings.HasPrefix(s.options[0], "--") || endsWithStdin(s.options) {
		return errors.New("want only options of the server, such as --appendonly yes")
	}
	return new(config.Default()).Load(s.options, nil)
}

func optionsOf(settings []setting) (options []string) {
	for _, s := range settings {
		options = append(options, s.options...)
	}
	return options
}
