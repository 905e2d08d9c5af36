package main

import (
	"fmt"
	"os"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/container"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/rediscli"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server"
	"github.com/cellserver/cellserver/internal/sys/vfs"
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
