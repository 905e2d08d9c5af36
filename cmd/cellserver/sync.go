package main

import (
	"errors"
	"flag"
	"os"
	"runtime/debug"
	"strconv"

	"github.com/cellserver/cellserver/internal/plansync"
)

const (
	syncArguments = "[--url URL] [--dry-run] [--max-changes N] [--column ROLE=NAME]... FILE"
	syncDetails   = `FILE, or - for standard input, has a header that names the columns id, and plan or cycle.
Usual names such as customer_id work too, and --column names the column of id, plan, cycle or zone.
An empty cell removes the lasting assignment. Trials and other customers stay as they are.
--dry-run lists the changes and makes none.
--max-changes N changes nothing, and fails, if more than N customers would change.
` + remoteDetails
)

// syncCustomers makes the assignments on a running server match a CSV file.
func syncCustomers(args []string) error {
	flags := flag.NewFlagSet("sync", flag.ContinueOnError)
	sync := plansync.Sync{Columns: plansync.Columns{}, Out: os.Stdout, Errors: os.Stderr}
	flags.BoolVar(&sync.DryRun, "dry-run", false, "")
	flags.Func("column", "", sync.Columns.Set)
	flags.Func("max-changes", "", func(digits string) error {
		n, err := strconv.Atoi(digits)
		if sync.MaxChanges = &n; err != nil || n < 0 {
			return errors.New("want a number of customers, 0 or more")
		}
		return nil
	})
	server, paths, err := parseRemote(flags, syncArguments, args)
	if err != nil {
		return err
	} else if len(paths) != 1 {
		return errors.New("usage: cellserver sync " + syncArguments)
	}
	file := os.Stdin
	if paths[0] != "-" {
		if file, err = os.Open(paths[0]); err != nil {
			return err
		}
		defer file.Close()
	}
	debug.SetGCPercent(plansync.GCPercent)
	sync.Connect, sync.Root = server.connect, os.DirFS("/")
	return sync.RunFrom(file)
}
