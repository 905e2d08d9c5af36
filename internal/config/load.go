package config

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/sys/bounded"
)

// Load applies a command line to c: [file | -] [--directive value...]... [-]. stdin is what - stands for. As in Redis the file
// is read first, then standard input, then the directives, wherever the - stands.
//
// An error in a line is an *Error, and leaves c unusable.
func (c *Config) Load(args []string, stdin io.Reader) error {
	r := reader{config: c, stdin: stdin}
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		if err := r.readNamed(args[0]); err != nil {
			return err
		}
		args = args[1:]
	} else if len(args) > 0 && args[0] == stdinName {
		r.fromStdin = true
		args = args[1:]
	}
	if last := len(args) - 1; last >= 0 && args[last] == stdinName {
		r.fromStdin = true
		args = args[:last]
	}
	if err := r.readStdin(); err != nil {
		return err
	}
	if err := r.readOptions(args); err != nil {
		return err
	}
	r.warnOfQuotes()
	r.summarize()
	return r.checkRequirePass()
}

// readNamed reads the file of the command line, whose name stays known: CONFIG REWRITE writes it.
func (r *reader) readNamed(name string) error {
	if name == "" {
		return errors.New("the name of the configuration file is empty")
	}
	path, err := filepath.Abs(name)
	if err != nil {
		return fmt.Errorf("can't open config file '%s': %w", name, err)
	}
	r.config.File = path
	r.config.Origins = append(r.config.Origins, path)
	if _, missing := os.Stat(path); errors.Is(missing, os.ErrNotExist) {
		return fmt.Errorf("can't open config file '%s': %w%s", path, cause(missing), hintAtFirstWord(name))
	}
	return r.readFile(path)
}

// readStdin reads standard input, if the command line says so.
func (r *reader) readStdin() error {
	if !r.fromStdin {
		return nil
	}
	content, err := bounded.ReadAll(r.stdin, maxFileBytes)
	if err != nil {
		return fmt.Errorf("can't read the configuration from standard input: %w", err)
	}
	r.config.Origins = append(r.config.Origins, "standard input")
	return r.read(stdinName, content)
}

// summarize says which of the given values have no effect: a warning for each promise that is not kept, one line for everything
// that is not implemented, and one for everything that cannot concern a rate limiter. In the first two kinds the table's value
// asks for nothing.
func (r *reader) summarize() {
	var missing, inert []string
	condition := r.config.WritesEveryCall()
	for _, d := range r.given {
		value := d.get(r.config)
		switch {
		case condition != "" && slices.Contains(SkippingDirectives, d.name):
			if r.config.AOFMinTTLSeconds > 0 {
				r.note("aof-min-ttl has no effect while " + condition + ": the AOF gets every change")
			}
		case d.broken != nil:
			r.config.Warnings = append(r.config.Warnings, d.warning())
		case d.note != nil:
			if note := d.note(value); note != "" {
				r.note(note)
			}
		case d.field != nil || d.promise != "":
		case !d.missing:
			inert = append(inert, d.as)
		case value != d.value:
			missing = append(missing, d.as)
		}
	}
	r.count(missing, "is not implemented and has no effect", "are not implemented and have no effect")
	r.count(append(inert, r.names...), "does not concern a rate limiter and has no effect", "do not concern a rate limiter and have no effect")
}

// warning returns the log line for a value that asks in vain.
func (g *given) warning() string {
	spell := func(text string) string { return strings.Join(g.kind.lines(text), " ") }
	return fmt.Sprintf("%s %s is %v (CONFIG GET says %s)", g.as, spell(g.broken.text), g.broken, spell(g.value))
}

// count notes what holds for one or several directives.
func (r *reader) count(names []string, oneIs, manyAre string) {
	switch len(names) {
	case 0:
	case 1:
		r.note("1 directive " + oneIs + ": " + names[0])
	default:
		r.note(fmt.Sprintf("%d directives %s: %s", len(names), manyAre, strings.Join(names, ", ")))
	}
}
