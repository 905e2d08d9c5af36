package restore

import (
	"errors"
	"os"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
	"github.com/cellserver/cellserver/internal/restore"
)

// Command is cellserver restore.
var Command = cli.Command{
	Name: "restore", Arguments: "[--url URL] FILE...",
	Summary: "send the keys of a backup to a running server or cluster",
	Details: "Each FILE, or - for standard input, is an RDB file of cellserver, Redis or Valkey. " +
		"Its keys overwrite those of the same name, and other keys stay. A failed restore is safe to repeat.",
	Page:   "operate/backup.md",
	Shared: remote.Options,
	Run:    run,
}

func run(call *cli.Call) error {
	paths := call.Args
	if len(paths) == 0 {
		return call.UsageError()
	}
	server, err := remote.Of(call)
	if err != nil {
		return err
	} else if server.DB != 0 {
		return errors.New("the URL must not name a database: each key returns to the one that it came from")
	}
	files := make([]*os.File, len(paths))
	for i, path := range paths {
		if files[i], err = call.Open(path); err != nil {
			return err
		}
		defer files[i].Close()
	}
	return restore.Run(func(db int) (rueidis.Client, error) {
		server.DB = db
		return server.Connect()
	}, files, call.Out, os.DirFS("/"))
}
