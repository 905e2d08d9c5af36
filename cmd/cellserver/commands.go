package main

import (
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
		{[]string{"ping"}, "[FILE] [--directive value]...", "ask the server that these arguments start whether it is well: 0 if so", ping},
		{[]string{"completion"}, "bash|zsh|fish", "print what makes a shell complete these words", completion},
		{[]string{"man"}, "", "print this as a manual page", manual},
		{[]string{"--help", "-h"}, "", "print this", func([]string) error { fmt.Print(usage()); return nil }},
		{[]string{"--version", "-v"}, "", "print the version", func([]string) error { fmt.Println(server.VersionLine()); return nil }},
	}
}

// runOrExplain runs the command, or prints its usage if the first argument asks for help.
func (c command) runOrExplain(args []string) error {
	if len(args) == 0 || args[0] != "--help" && args[0] != "-h" || strings.HasPrefix(c.names[0], "-") {
		return c.run(args)
	}
	fmt.Printf("Usage: %s\n\n%s\n", strings.TrimSpace("cellserver "+c.names[0]+" "+c.arguments), c.help)
	if text := details[c.names[0]]; text != "" {
		fmt.Printf("\n%s\n", text)
	}
	return nil
}

const (
	synopsis = "[/path/to/redis.conf | -] [--directive value]... [-]"
	about    = "A rate limiter that speaks Redis's protocol: CL.THROTTLE key max_burst count period [quantity]."
	language = "A file is as of Redis or Valkey; - is standard input. cellserver.conf explains all directives that take effect. Those asked for most:"
)

// usage returns the text of --help.
func usage() string {
	var b strings.Builder
	fmt.Fprintf(&b, "Usage: cellserver %s\n       cellserver COMMAND\n\n%s\n\nCommands:\n", synopsis, about)
	for _, c := range commands() {
		const width = 41
		words := strings.TrimSpace(strings.Join(c.names, ", ") + " " + c.arguments)
		if len(words) > width {
			words += "\n  " + strings.Repeat(" ", width)
		}
		fmt.Fprintf(&b, "  %-*s %s\n", width, words, c.help)
	}
	fmt.Fprintf(&b, "\n%s\n\n", language)
	for _, o := range config.Options() {
		fmt.Fprintf(&b, "  %-28s%s\n", o.Name, o.Help)
	}
	return b.String()
}
