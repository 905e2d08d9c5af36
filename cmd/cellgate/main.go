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
	"slices"
	"strings"
	"syscall"
	"time"

	"google.golang.org/grpc/grpclog"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/service"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
	"github.com/cellserver/cellserver/internal/sys/cmdline"
	"github.com/cellserver/cellserver/internal/sys/urlsecret"
	"github.com/cellserver/cellserver/internal/version"
)

const synopsis = `A rate limit service for Envoy, nginx, Traefik and Caddy.

Usage:
  cellgate --rules PATH [--store URL] [flags]   serve
  cellgate validate PATH...                     check rule files
  cellgate explain --rules PATH REQUEST         show the rules that a request meets and, with --store, their usage
  cellgate ping [flags]                         exit with 0 if the cellgate of these flags is healthy
  cellgate --version

`

// serviceLog takes all that the service writes to standard error.
var serviceLog = newStderr(os.Stderr)

func main() {
	cmdline.Hide(urlsecret.Find)
	if os.Getenv("GRPC_GO_LOG_SEVERITY_LEVEL") == "" { // gRPC then logs only errors
		grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, serviceLog))
	}
	err := run(os.Args[1:], os.Environ(), os.Stdout)
	if err != nil {
		var out io.Writer = os.Stderr // a command's errors wait for their reader, such as a pager
		if serviceLog.inUse {
			out = serviceLog
		}
		for line := range strings.SplitSeq(urlsecret.Hide(err.Error(), os.Args[1:]), "\n") {
			fmt.Fprintln(out, "cellgate:", line)
		}
	}
	serviceLog.Finish(time.After, flushTimeout, os.Stdout, "cellgate")
	if err != nil {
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
		if i := slices.Index(args, "-h"); i >= 0 && i+1 < len(args) && !strings.HasPrefix(args[i+1], "-") {
			return errors.New("-h takes no host; cellgate --help lists the flags") // a health check would take the help for success
		}
		_, err = io.WriteString(out, usage)
	}
	return err
}

func serve(args, environ []string) error {
	config, err := settings.Load(args, environ)
	if err != nil {
		return err
	}
	serviceLog.inUse, serviceLog.json = true, config.LogJSON
	log := serviceLog.logger(serviceLog, config.LogLevel)
	slog.SetDefault(log)

	signal.Ignore(syscall.SIGPIPE) // a log collector that has gone is no reason to stop
	reload := make(chan os.Signal, 1)
	signal.Notify(reload, syscall.SIGHUP)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	// Once it drains, an interrupt ends it at once.
	context.AfterFunc(ctx, func() { signal.Reset(syscall.SIGINT) })

	defer runtime.KeepAlive(service.TuneCollector(os.Getenv("GOMEMLIMIT") != ""))
	return service.Run(ctx, config, log, reload)
}
