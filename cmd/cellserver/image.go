package main

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/cellserver/cellserver/config"
	"github.com/cellserver/cellserver/internal/container"
	"github.com/cellserver/cellserver/internal/rediscli"
	"github.com/cellserver/cellserver/internal/vfs"
	"github.com/cellserver/cellserver/server"
)

// runInImage acts as the program of that name. The Dockerfile links the names of Redis's and Valkey's
// images to this binary.
func runInImage(name string, args []string) error {
	load := (*config.Config).Load
	switch name {
	case "docker-entrypoint.sh":
		return container.Exec(args)
	case "redis-cli", "valkey-cli":
		os.Exit(rediscli.Run(args, os.Stdout, os.Stderr))
	case "redis-server", "valkey-server":
		load = container.Load
	}
	return run(args, func(args []string) (*server.Server, error) {
		settings, err := configure(load, args)
		if err != nil {
			return nil, err
		}
		vfs.ExplainError = container.Explain
		s, err := server.New(settings)
		if err != nil {
			return nil, container.Explain(err)
		}
		if err := container.RecordEndpoint(&settings); err != nil {
			fmt.Fprintln(os.Stderr, "cellserver: the image's health check may not find this server:", err)
		}
		return s, nil
	})
}

// pingInImage pings the container's server. The password at hand may not be the one in force, as
// after CONFIG SET, which says nothing about the server's health.
func pingInImage() error {
	settings, err := container.RunningConfig()
	if err != nil {
		return err
	}
	err = server.Ping(&settings, cmp.Or(os.Getenv("REDISCLI_AUTH"), settings.RequirePass))
	if err != nil && (strings.HasPrefix(err.Error(), "AUTH: WRONGPASS ") || strings.HasPrefix(err.Error(), "AUTH: ERR ")) {
		return server.Ping(&settings, "")
	}
	return err
}
