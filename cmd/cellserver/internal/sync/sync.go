package sync

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"strconv"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
	"github.com/cellserver/cellserver/internal/policy/plansync"
)

// Command is cellserver sync.
var Command = cli.Command{
	Name: "sync", Arguments: "[--url URL] [OPTION]... FILE",
	Summary: "make callers' plans and billing days match a CSV file",
	Details: "FILE, or - for standard input, has a header that names the columns id, and plan or cycle. " +
		"Usual names such as customer_id work too. An empty cell removes the lasting assignment. " +
		"Trials and other callers stay as they are.",
	Page: "how-to/sync.md",
	Options: []cli.Option{
		{Name: "dry-run", Help: "list the changes, and make none"},
		{Name: "max-changes", Value: "N", Help: "change nothing, and fail, if more than N callers would change; " +
			"without it, if more than 10% of them, and more than ten, would be downgraded"},
		{Name: "column", Value: "ROLE=NAME", Help: "name the column of id, plan, cycle or zone; repeatable"},
	},
	Shared: remote.Options,
	Run:    run,
}

func run(call *cli.Call) error {
	if len(call.Args) != 1 {
		return call.UsageError()
	}
	s := plansync.Sync{Columns: plansync.Columns{}, DryRun: call.Has("dry-run"), Out: call.Out, Errors: call.Err}
	for _, column := range call.Values("column") {
		if err := s.Columns.Set(column); err != nil {
			return fmt.Errorf("--column: %w", err)
		}
	}
	if call.Has("max-changes") {
		n, err := strconv.Atoi(call.Value("max-changes", ""))
		if err != nil || n < 0 {
			return errors.New("--max-changes takes a number of callers, 0 or more")
		}
		s.MaxChanges = &n
	}
	server, err := remote.Of(call)
	if err != nil {
		return err
	}
	file, err := call.Open(call.Args[0])
	if err != nil {
		return err
	}
	defer file.Close()
	debug.SetGCPercent(plansync.GCPercent)
	s.Connect, s.Root = server.Connect, os.DirFS("/")
	return s.Run(file)
}
