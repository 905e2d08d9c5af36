package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"strings"
)

// Streams are a program's standard input, output and error.
type Streams struct {
	In       *os.File
	Out, Err io.Writer
}

// A Call is one run of a command.
type Call struct {
	Streams
	Args []string // those that are no options

	command *Command
	values  map[string][]string
}

// Values returns the values that an option was given, in their order.
func (c *Call) Values(name string) []string { return c.values[name] }

// Has reports whether an option was given.
func (c *Call) Has(name string) bool { return len(c.Values(name)) > 0 }

// Value returns the last value of an option, or the fallback if the option was not given.
func (c *Call) Value(name, fallback string) string {
	if values := c.Values(name); len(values) > 0 {
		return values[len(values)-1]
	}
	return fallback
}

// UsageError is the error for too few or too many arguments.
func (c *Call) UsageError() error { return errors.New("usage: " + c.command.Synopsis()) }

// Open opens a file that an argument names, or returns standard input for "-".
func (c *Call) Open(path string) (*os.File, error) {
	if path == "-" {
		return c.In, nil
	}
	if strings.Contains(path, "://") && !isFile(path) {
		return nil, errors.New("a URL is no file; usage: " + c.command.Synopsis())
	}
	return os.Open(path)
}

// Print prints a report as text, or with the option JSON as that.
func (c *Call) Print(report interface{ WriteText(io.Writer) }) error {
	if c.Has(JSON.Name) {
		encoder := json.NewEncoder(c.Out)
		encoder.SetIndent("", "  ")
		encoder.SetEscapeHTML(false)
		return encoder.Encode(report)
	}
	var text bytes.Buffer
	report.WriteText(&text)
	_, err := text.WriteTo(c.Out)
	return err
}
