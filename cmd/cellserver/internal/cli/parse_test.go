package cli

import (
	"fmt"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	c := Command{Name: "c", Options: []Option{{Name: "dry"}, {Name: "n", Value: "N"}, {Name: "config", Value: "ARG...", TakesRest: true}}}
	for args, want := range map[string]string{
		"a --n 1 - -n=2 --dry": "[a -] [1 2] true",
		"--dry --dry=false":    "[] [] false",
		"--n --dry":            "[] [--dry] false",
		"-- --help -dry":       "[--help] [] true",
		"--config a --n 1":     "[a --n 1] [] false",
		"a --config b":         "usage: cellserver c --config ARG...",
		"a -h":                 "help requested",
		"--dry=perhaps":        "--dry takes no value",
		"--n":                  "--n needs a value, as in --n N",
		"--pass=secret":        "unknown option --pass; cellserver help c lists the options",
		"-uredis://:secret@h":  "unknown option -uredis; cellserver help c lists the options",
	} {
		call, err := c.Parse(strings.Fields(args), Streams{})
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(call.Args, call.Values("n"), call.Has("dry"))
		}
		if got != want {
			t.Errorf("%s: %s", args, got)
		}
	}
}
