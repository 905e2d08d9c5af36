// Command cellgate is a rate limit service for Envoy, nginx, Traefik and Caddy.
//
// It replaces envoyproxy/ratelimit, with the same protocol, rule files and environment variables, and
// counts in cellserver or in process. It serves until SIGTERM or SIGINT, and then exits with 0. If it
// cannot start, it says why on standard error and exits with 1.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"syscall"

	"github.com/cellserver/cellserver/internal/cellgate"
	"github.com/cellserver/cellserver/internal/cellgate/settings"
	"github.com/cellserver/cellserver/internal/version"
)

const synopsis = `A rate limit service for Envoy, nginx, Traefik and Caddy.

Usage:
  cellgate --rules PATH [--store URL] [flags]   serve
  cellgate validate PATH...                     check rule files
  cellgate explain --rules PATH REQUEST         show the rules and keys that a request would meet
  cellgate ping [flags]                         exit with 0 if the cellgate of these flags is healthy
  cellgate --version

`

// ballastBytes of heap are never touched, so they take no memory. The collector counts them, and
// so runs after about as much garbage, rather than after every few hundred calls.
const ballastBytes = 32 << 20

func main() {
	if err := run(os.Args[1:], os.Environ(), os.Stdout); err != nil {
		for line := range strings.SplitSeq(err.Error(), "\n") {
			fmt.Fprintln(os.Stderr, "cellgate:", line)
		}
		os.Exit(1)
	}
}

func run(args, environ []string, out io.Writer) (err error) {
	command, usage := "", synopsis+settings.Usage()
	if len(args) > 0 {
		command = args[0]
	}
	switch command {
	case "validate":
		usage, err = validateUsage, validate(args[1:], environ, out)
	case "explain":
		usage, err = explainUsage, explain(args[1:], environ, out)
	case "ping":
		err = ping(args[1:], environ)
	case "help":
		err = flag.ErrHelp
	case "--version", "-v", "version":
		fmt.Fprintln(out, "cellgate", version.Number)
	default:
		err = serve(args, environ)
	}
	if errors.Is(err, flag.ErrHelp) {
		_, err = io.WriteString(out, usage)
	}
	return err
}

func serve(args, environ []string) error {
	config, err := settings.Load(args, environ)
	if err != nil {
		return err
	}
	options := &slog.HandlerOptions{Level: config.LogLevel}
	log := slog.New(slog.NewTextHandler(os.Stderr, options))
	if config.LogJSON {
		log = slog.New(slog.NewJSONHandler(os.Stderr, options))
	}
	slog.SetDefault(log)

	signal.Ignore(syscall.SIGPIPE) // a log collector that has gone is no reason to stop
	reload := make(chan os.Signal, 1)
	signal.Notify(reload, syscall.SIGHUP)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	// Once it drains, an interrupt ends it at once.
	context.AfterFunc(ctx, func() { signal.Reset(syscall.SIGINT) })

	ballast := make([]byte, ballastBytes)
	defer runtime.KeepAlive(ballast)
	return cellgate.Run(ctx, config, log, reload)
}
