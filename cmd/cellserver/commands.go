package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/config"
	"github.com/cellserver/cellserver/server"
)

// A command is what the program does instead of serving, when its first argument is one of the names.
type command struct {
	names     []string
	arguments string
	help      string
	run       func(args []string) error
}

// details is what a command's own --help and the manual page say beyond its line of help.
var details = map[string]string{"check": checkDetails, "sync": syncDetails, "restore": restoreDetails}

// options returns the options that a command's usage names, such as --fix.
func (c command) options() []string {
	all := regexp.MustCompile(`--[a-z-]+`).FindAllString(c.arguments+" "+details[c.names[0]], -1)
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(option string) bool { return option == "--directive" })
}

func commands() []command {
	return []command{
		{[]string{"check"}, "URL | [--fix] [--limits-only] [--against OLD] FILE...", "say whether cellserver can replace a Redis, or validate data and policy files", check},
		{[]string{"sync"}, syncArguments, "make customers' plans and billing days match a CSV file", syncCustomers},
		{[]string{"restore"}, restoreArguments, "send the keys of a backup to a running server or cluster", restoreFiles},
		{[]string{"ping"}, "[FILE] [--directive value]...", "exit with 0 if the server that runs with these arguments is healthy", ping},
		{[]string{"completion"}, "bash|zsh|fish", "print a shell's completion script", completion},
		{[]string{"man"}, "", "print the manual page", manual},
		{[]string{"help"}, "[COMMAND]", "print this help, or a command's", help},
		{[]string{"--help", "-h"}, "", "print this help", func([]string) error { return help(nil) }},
		{[]string{"--version", "-v"}, "", "print the version", func([]string) error { fmt.Println(server.VersionLine()); return nil }},
	}
}

// runOrExplain runs the command, or prints its usage if the first argument asks for help.
func (c command) runOrExplain(args []string) error {
	if len(args) == 0 || args[0] != "--help" && args[0] != "-h" || strings.HasPrefix(c.names[0], "-") {
		return c.run(args)
	}
	c.explain()
	return nil
}

func (c command) explain() {
	fmt.Printf("Usage: %s\n\n%s\n", strings.TrimSpace("cellserver "+c.names[0]+" "+c.arguments), c.help)
	if text := details[c.names[0]]; text != "" {
		fmt.Printf("\n%s\n", text)
	}
}

// help prints the usage of the program, or of the command that the first argument names.
func help(args []string) error {
	if len(args) == 0 {
		fmt.Print(usage())
		return nil
	}
	for _, c := range commands() {
		if slices.Contains(c.names, args[0]) {
			c.explain()
			return nil
		}
	}
	return errors.New("there is no such command; cellserver help lists the commands and directives")
}

const (
	synopsis = "[/path/to/redis.conf | -] [--directive value]... [-]"
	about    = "A rate limiter that speaks Redis's protocol: CL.THROTTLE key max_burst count period [quantity]."
	language = "The configuration file has the format of redis.conf, and - reads it from standard input.\n" +
		"The file cellserver.conf explains every directive that has an effect."
	example = `Start a server. Then, in another terminal, allow user123 16 calls at once and 30 more every 60 seconds:
  cellserver --port 7379
  redis-cli -p 7379 CL.THROTTLE user123 15 30 60
The reply has five numbers: 0 if allowed or 1 if refused, the limit, the calls left,
the seconds to wait (-1 if allowed), and the seconds until the limit is full again.`
)

// usage returns the text of --help.
func usage() string {
	var b strings.Builder
	fmt.Fprintf(&b, "Usage: cellserver %s\n       cellserver COMMAND\n\n%s\n\nExample:\n%s\n\nCommands:\n", synopsis, about, example)
	for _, c := range commands() {
		const width = 41
		words := strings.TrimSpace(strings.Join(c.names, ", ") + " " + c.arguments)
		if len(words) > width {
			words += "\n  " + strings.Repeat(" ", width)
		}
		fmt.Fprintf(&b, "  %-*s %s\n", width, words, c.help)
	}
	fmt.Fprintf(&b, "\n%s\n\nCommon directives:\n", language)
	for _, o := range config.Options() {
		fmt.Fprintf(&b, "  %-28s%s\n", o.Name, o.Help)
	}
	return b.String()
}
