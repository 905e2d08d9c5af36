package main

import (
	"errors"
	"flag"
	"io"
	"os"

	"github.com/cellserver/cellserver/internal/plansync"
)

const (
	syncArguments = "[--url URL] [--dry-run] FILE"
	syncDetails   = `FILE, or - for standard input, has a header that names the columns id, and plan or cycle.
An empty cell removes the lasting assignment. Trials and other customers stay as they are.
--dry-run lists the changes and makes none.
` + remoteDetails
)

// syncCustomers makes the assignments on a running server match a CSV file.
func syncCustomers(args []string) error {
	flags := flag.NewFlagSet("sync", flag.ContinueOnError)
	dryRun := flags.Bool("dry-run", false, "")
	server, paths, err := parseRemote(flags, syncArguments, args)
	if err != nil {
		return err
	} else if len(paths) != 1 {
		return errors.New("usage: cellserver sync " + syncArguments)
	}
	var content []byte
	if paths[0] == "-" {
		content, err = io.ReadAll(os.Stdin)
	} else {
		content, err = os.ReadFile(paths[0])
	}
	if err != nil {
		return err
	}
	return plansync.Sync{Connect: server.connect, DryRun: *dryRun, Out: os.Stdout, Errors: os.Stderr}.Run(content)
}
