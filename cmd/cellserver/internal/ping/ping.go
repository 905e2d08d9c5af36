package ping

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/container"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/peer"
)

// Command is cellserver ping.
var Command = cli.Command{
	Name: "ping", Arguments: "[FILE] [--directive value]...",
	Summary:  "exit with 0 if the server with these arguments is healthy",
	Page:     "operate/monitoring.md#health-checks",
	Unparsed: true,
	Run:      ping,
}

// ping tells health checks whether a server is well: cellserver ping [FILE] [--directive value]... takes the arguments with which the
// server was started, and finds its address and password in them. REDISCLI_AUTH may hold the password, as for redis-cli, since
// arguments are visible to everyone on the machine. In the image, it finds the server without arguments.
func ping(call *cli.Call) error {
	args := call.Args
	if len(args) == 0 && container.Inside() {
		return reportPing(call, pingInImage())
	}
	if len(args) > 0 && (strings.Contains(args[0], "://") || args[0] == "--url") {
		return errors.New("ping takes the server's own arguments; for a URL, run cellserver status --url URL")
	}
	settings := config.Default()
	if err := settings.Load(args, call.In); err != nil {
		return err
	}
	return reportPing(call, peer.Ping(&settings, cmp.Or(os.Getenv("REDISCLI_AUTH"), settings.RequirePass)))
}

func reportPing(call *cli.Call, err error) error {
	if err != nil {
		return fmt.Errorf("the server is not well: %w", err)
	}
	fmt.Fprintln(call.Out, "PONG")
	return nil
}

// pingInImage pings the container's server. The password at hand may not be the one in force, as
// after CONFIG SET, which says nothing about the server's health.
func pingInImage() error {
	settings, err := container.RunningConfig()
	if err != nil {
		return err
	}
	if container.WasRefusedLately() {
		return peer.Ping(&settings, "")
	}
	err = peer.Ping(&settings, cmp.Or(os.Getenv("REDISCLI_AUTH"), settings.RequirePass))
	if err != nil && (strings.HasPrefix(err.Error(), "AUTH: WRONGPASS ") || strings.HasPrefix(err.Error(), "AUTH: ERR ")) {
		container.RecordRefusal()
		return peer.Ping(&settings, "")
	}
	return err
}
