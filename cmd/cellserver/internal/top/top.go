package top

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
	"github.com/cellserver/cellserver/internal/policy/describe"
)

// Command is cellserver top.
var Command = cli.Command{
	Name: "top", Arguments: "[OPTION]...",
	Summary: "list who is refused most, and by which limit",
	Details: "It covers one database on all masters, and exits with 1 if it cannot read them all.",
	Options: []cli.Option{{Name: "count", Value: "N", Help: "list N rows (default 10)"}},
	Shared:  remote.ReportOptions,
	Run:     run,
}

func run(call *cli.Call) error {
	if len(call.Args) > 0 {
		return call.UsageError()
	}
	count, err := strconv.Atoi(call.Value("count", "10"))
	if err != nil || count < 1 {
		return errors.New("--count takes a number from 1")
	}
	session, err := remote.NewSession(call)
	if err != nil {
		return err
	}
	defer session.Close()
	entry, err := session.Enter()
	if err != nil {
		return err
	}
	masters, err := mastersOf(session, entry)
	if err != nil {
		return fmt.Errorf("cannot find the masters: %w", err)
	}
	r := merge(remote.Each(masters, func(address string) ranking { return read(session, address, count) }), count)
	r.Complete = r.Complete && len(entry.Notes) == 0
	r.Notes = append(r.Notes, slices.Concat(entry.Notes, entry.Info.DatabaseNotes(session.DB))...)
	if err := call.Print(r); err != nil || r.Complete {
		return err
	}
	return cli.ErrReported
}

func mastersOf(session *remote.Session, entry remote.Entry) (addresses []string, err error) {
	if !entry.Info.InCluster() {
		return []string{entry.Address}, nil
	}
	members, err := session.Members(entry.Address)
	for _, m := range members {
		if m.Is("myself") {
			m.Address = entry.Address // which works through a tunnel too
		}
		if m.Slots > 0 {
			addresses = append(addresses, m.Address)
		}
	}
	if err == nil && len(addresses) == 0 {
		err = errors.New("no node has slots; run cellserver status")
	}
	return addresses, err
}

// A ranking is one master's.
type ranking struct {
	address string
	keys    []describe.RankedKey
	err     error
}

func read(session *remote.Session, address string, count int) ranking {
	info, err := session.Info(address)
	if remote.Code(err) == remote.TooOld { // after any other error, the ranking is of use without INFO
		return ranking{address, nil, err}
	}
	keys, err := describe.Refusals(func(words ...string) (any, error) { return session.Do(address, words...) }, count, info.MasksNames())
	return ranking{address, keys, err}
}
