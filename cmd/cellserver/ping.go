package main

import (
	"cmp"
	"fmt"
	"os"

	"github.com/cellserver/cellserver/internal/container"
	"github.com/cellserver/cellserver/server"
)

// ping tells health checks whether a server is well: cellserver ping [FILE] [--directive value]... takes the arguments with which the
// server was started, and finds its address and password in them. REDISCLI_AUTH may hold the password, as for redis-cli, since
// arguments are visible to everyone on the machine. In the image, it finds the server without arguments.
func ping(args []string) error {
	if len(args) == 0 && container.Inside() {
		return reportPing(pingInImage())
	}
	settings := server.DefaultConfig()
	if err := settings.Load(args, os.Stdin); err != nil {
		return err
	}
	return reportPing(server.Ping(&settings, cmp.Or(os.Getenv("REDISCLI_AUTH"), settings.RequirePass)))
}

func reportPing(err error) error {
	if err != nil {
		return fmt.Errorf("the server is not well: %w", err)
	}
	fmt.Println("PONG")
	return nil
}
