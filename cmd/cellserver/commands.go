package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/check"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/help"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/ping"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/replay"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/restore"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/status"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/sync"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/top"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/usage"
	"github.com/cellserver/cellserver/internal/config"
)

// commands has what the program does instead of serving, in the order of the help.
var commands = help.NewTable(
	status.Command,
	top.Command,
	usage.Command,
	replay.Command,
	check.Command,
	sync.Command,
	restore.Command,
	ping.Command,
)

// reservedNames were commands in 0.7.0, whatever files there were. The list never grows: any other name
// may be that of someone's configuration file.
var reservedNames = []string{"check", "sync", "restore", "ping", "completion", "man", "help", "--help", "-h", "--version", "-v"}

// namesConfigFile reports whether arguments that begin with a command's name are a server's. That a file
// has the name is not enough, or "cellserver status >status" would start a server.
func namesConfigFile(args []string) bool {
	file, err := os.Stat(args[0])
	if err != nil || !file.Mode().IsRegular() || slices.Contains(reservedNames, args[0]) || file.Size() == 0 && len(args) == 1 {
		return false
	}
	settings := config.Default()
	if err = settings.Load(args, strings.NewReader("")); err != nil && file.Size() > 0 {
		fmt.Fprintf(os.Stderr, "cellserver: running the command; for the configuration file, write ./%s\n", args[0])
	}
	return err == nil
}

// checkFirstWord refuses a word that is neither a command nor a file. Package config explains one that
// looks like a path, an option or a directive.
func checkFirstWord(args []string) error {
	if len(args) == 0 || args[0] == "" || args[0][0] == '-' || strings.ContainsAny(args[0], `/\.: `) || config.IsDirective([]byte(args[0])) {
		return nil
	}
	if _, err := os.Lstat(args[0]); !errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if meant := commands.Suggest(args[0]); meant != "" {
		return fmt.Errorf("unknown command %q; did you mean cellserver %s?", args[0], meant)
	}
	return fmt.Errorf("%q is neither a command nor a configuration file: see cellserver --help", args[0])
}
