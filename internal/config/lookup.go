package config

import (
	"cmp"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/glob"
)

// Default returns the configuration of a server that is given none: Redis's values, but on loopback only,
// and without stop-writes-on-bgsave-error. A server then calls TurnOnDefaultAOF.
func Default() Config {
	c := Config{}
	for i := range directives {
		d := &directives[i]
		if d.field == nil {
			continue
		}
		text, err := d.kind.parse(d.value, []string{d.value})
		if err != nil {
			panic("config: the value of " + d.name + " in the table: " + err.Error())
		}
		assign(d.field(&c), text)
	}
	return c
}

// byName finds directives by their names and aliases.
var byName = func() map[string]*directive {
	names := make(map[string]*directive, 2*len(directives))
	for i := range directives {
		d := &directives[i]
		for _, name := range []string{d.name, d.alias, d.later} {
			if name == "" {
				continue
			}
			if names[name] != nil {
				panic("config: two directives are called " + name)
			}
			names[name] = d
		}
	}
	return names
}()

func find(name string) *directive { return byName[strings.ToLower(name)] }

// A Value is what CONFIG GET returns for a directive, under one of its names.
type Value struct{ Name, Text string }

// Get returns the values of the directives, each under those of its names that a pattern matches. Hidden directives and later
// names match only a pattern that is exactly the name.
func (c *Config) Get(patterns ...string) []Value {
	var found []Value
	for i := range directives {
		d := &directives[i]
		for _, name := range []string{d.name, d.alias, d.later} {
			listed := name != d.later && !d.hidden
			if name != "" && slices.ContainsFunc(patterns, func(pattern string) bool {
				return pattern == name || listed && glob.Match([]byte(pattern), []byte(name))
			}) {
				found = append(found, Value{name, d.get(c)})
			}
		}
	}
	return found
}

// Lookup returns the value of one directive.
func (c *Config) Lookup(name string) (text string, known bool) {
	d := find(name)
	if d == nil {
		return "", false
	}
	return d.get(c), true
}

// An Option is a directive that --help, the manual page and shells list.
type Option struct {
	Name  string // with the --
	Help  string
	Words []string // the values that it can have; nil: too many to list
}

// Options returns the most common directives.
func Options() []Option {
	var options []Option
	for i := range directives {
		d := &directives[i]
		if d.help == "" {
			continue
		}
		option := Option{Name: "--" + d.name, Help: d.help}
		if value := cmp.Or(d.usual, d.value); value != "" {
			option.Help += " (default " + value + ")"
		}
		if few, is := d.kind.(fewWords); is {
			option.Words = few.words()
		}
		options = append(options, option)
	}
	return options
}
