package main

import (
	"errors"
	"flag"
	"os"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/internal/restore"
)

const (
	restoreArguments = "[--url URL] FILE..."
	restoreDetails   = `Each FILE, or - for standard input, is an RDB file of cellserver, Redis or Valkey.
Its keys overwrite those of the same name, and other keys stay. A failed restore is safe to repeat.
` + remoteDetails
)

// restoreFiles sends the keys of RDB files to a running server or cluster.
func restoreFiles(args []string) error {
	server, paths, err := parseRemote(flag.NewFlagSet("restore", flag.ContinueOnError), restoreArguments, args)
	if err != nil {
		return err
	} else if server.DB != 0 {
		return errors.New("the URL must not name a database: each key returns to the one that it came from")
	}
	files := make([]*os.File, len(paths))
	for i, path := range paths {
		if files[i] = os.Stdin; path != "-" {
			if files[i], err = os.Open(path); err != nil {
				return err
			}
			defer files[i].Close()
		}
	}
	return restore.Run(func(db int) (rueidis.Client, error) {
		server.DB = db
		return server.connect()
	}, files, os.Stdout, os.DirFS("/"))
}
