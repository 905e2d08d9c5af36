// Command cellserver is a rate limiter that speaks Redis's protocol and answers CL.THROTTLE.
//
// It takes its configuration from a redis.conf and from the command line, in redis-server's grammar, and serves until
// SIGTERM, SIGINT or SHUTDOWN. It exits with 0 after an orderly end. If it cannot start, it says why in a line on standard
// error and exits with 1.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/container"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/rediscli"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server"
	"github.com/cellserver/cellserver/internal/sys/cmdline"
	"github.com/cellserver/cellserver/internal/sys/urlsecret"
)

func main() {
	cmdline.Hide(config.FindSecrets, urlsecret.Find, rediscli.FindSecrets)
	var err error
	if container.Inside() {
		err = runInImage(filepath.Base(os.Args[0]), os.Args[1:])
	} else {
		err = run(os.Args[1:], newServer)
	}
	if errors.Is(err, cli.ErrReported) {
		os.Exit(1)
	}
	if err != nil {
		text := "cellserver: " + strings.ReplaceAll(err.Error(), "\n", "; ")
		var line *config.Error
		if errors.As(err, &line) { // which shows the line, as redis-server does
			text = err.Error()
		}
		fmt.Fprintln(os.Stderr, urlsecret.Hide(text, os.Args[1:]))
		os.Exit(1)
	}
}

// run runs the command that the arguments name, or else the server that create makes of them.
func run(args []string, create func(args []string) (*server.Server, error)) error {
	if len(args) > 0 && commands.Find(args[0]) != nil && !namesConfigFile(args) {
		return commands.Run(args, cli.Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr})
	}
	if err := checkFirstWord(args); err != nil {
		return err
	}
	// Go ends a process that writes to a standard output whose reader has gone, such as a log collector.
	signal.Ignore(syscall.SIGPIPE)
	s, err := create(args)
	if err != nil {
		return err
	}
	return serve(s)
}

func newServer(args []string) (*server.Server, error) {
	settings, err := configure((*config.Config).Load, args)
	if err != nil {
		return nil, err
	}
	return server.New(settings)
}

// configure returns the valid configuration that load reads from the arguments.
func configure(load func(*config.Config, []string, io.Reader) error, args []string) (config.Config, error) {
	settings := config.Default()
	if err := load(&settings, args, os.Stdin); err != nil {
		return settings, err
	}
	return settings, settings.Validate()
}

// serve returns when the server has ended.
func serve(s *server.Server) error {
	// A closed terminal is no reason to stop, as in Redis; SIGHUP asks to reload files.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for range hangups {
			s.Reload()
		}
	}()
	// Before Serve, which logs that it is ready: a program that reads that line may send a signal at once.
	ends := make(chan os.Signal, 1)
	signal.Notify(ends, syscall.SIGTERM, syscall.SIGINT)
	go endOn(ends, s)
	served := make(chan error, 1)
	go func() { served <- s.Serve() }()
	select {
	case err := <-served:
		return err
	case <-s.EndRequested():
	}
	if err := s.Shutdown(context.Background()); err != nil { // its steps have their own timeouts
		return err
	}
	if err := <-served; !errors.Is(err, server.ErrServerClosed) {
		return err
	}
	return nil
}

// endOn ends the server in order when a signal arrives. A second interrupt means that a user at a terminal insists, as
// in Redis.
func endOn(signals chan os.Signal, s *server.Server) {
	names := map[os.Signal]string{syscall.SIGTERM: "SIGTERM", syscall.SIGINT: "SIGINT"}
	for asked := false; ; asked = true {
		received := <-signals
		if asked && received == syscall.SIGINT {
			fmt.Fprintln(os.Stderr, "cellserver: interrupted a second time, ending at once")
			os.Exit(1)
		}
		s.EndFor(names[received])
	}
}
