package container

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"

	"github.com/cellserver/cellserver/internal/config"
)

// defaultFile is read by a server whose command names no configuration.
const defaultFile = "/etc/cellserver.conf"

// Inside reports whether the program runs in its image.
func Inside() bool { return os.Getenv("CELLSERVER_IMAGE") != "" }

// Exec is the entry point. It replaces the process with the container's command, which therefore
// gets the container's signals. It returns only if it fails.
func Exec(args []string) error {
	args = withProgram(args)
	path, err := exec.LookPath(args[0])
	if err != nil {
		return fmt.Errorf("%w; this image runs redis-server, cellserver, redis-cli, and sh with BusyBox's tools", err)
	}
	return fmt.Errorf("cannot run %s, or the interpreter that it names: %w", path, syscall.Exec(path, args, os.Environ()))
}

// withProgram puts redis-server before a command that has only its arguments, by the rule of
// Redis's image.
func withProgram(args []string) []string {
	switch {
	case len(args) > 0 && strings.HasPrefix(args[0], "-") && endsWithStdin(args):
		// Without the program's name, standard input adds to the default file.
		return slices.Concat([]string{"redis-server", defaultFile}, args)
	case len(args) == 0 || strings.HasPrefix(args[0], "-") || strings.HasSuffix(args[0], ".conf"):
		return slices.Concat([]string{"redis-server"}, args)
	}
	return args
}

func endsWithStdin(args []string) bool { return args[len(args)-1] == "-" }

// Load is Config.Load for the image's redis-server, which listens on all addresses because loopback
// is the container's own. An option or the user's own configuration can say otherwise. The default
// file cannot, since it is usually a copy of cellserver.conf, which names loopback.
//
// It also applies the environment variables of the images that this one replaces.
func Load(c *config.Config, command []string, stdin io.Reader) error {
	return load(c, command, stdin, defaultFile)
}

func load(c *config.Config, command []string, stdin io.Reader, defaultFile string) error {
	args := command
	c.Bind = []string{"*", "-::*"}
	if len(args) == 0 || strings.HasPrefix(args[0], "--") && !endsWithStdin(args) {
		args = slices.Concat([]string{defaultFile}, args)
	}
	if !strings.HasPrefix(args[0], "-") {
		if err := checkReadable(args[0]); err != nil {
			return err
		}
	}
	args, err := withEnvironment(c, command, args)
	if err != nil {
		return err
	}
	if args[0] == defaultFile {
		args = slices.Concat([]string{defaultFile, "--bind"}, c.Bind, args[1:])
	}
	if err := c.Load(args, stdin); err != nil {
		return err
	}
	if err := applyPassword(c, command); err != nil {
		return err
	}
	return checkReadable(c.Path(c.ACLFile))
}
