package status

import (
	"errors"
	"sync"
	"time"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
)

// Command is cellserver status.
var Command = cli.Command{
	Name: "status", Arguments: "[OPTION]...",
	Summary: "show all nodes, and name each problem with its remedy",
	Details: "It exits with 0 only if it can read every node and finds no problem, so run it where it reaches their ordinary ports. " +
		"Without a cluster or Sentinel, it misses a disconnected replica, unless the URL has `?addr=HOST:PORT` for it.\n" +
		"It reads each node twice, a second apart. RATE is the number of calls in that second. " +
		"LAG is 0 unless a replica still lacks changes that its master had at the first reading.",
	Options: []cli.Option{{
		Name: "nodes-only",
		Help: "ask only whether every node is up, is in sync and could take over, as between the restarts of an upgrade",
	}},
	Shared: remote.ReportOptions,
	Run:    run,
}

// sampleTime is the time between the two readings from which rates follow.
const sampleTime = time.Second

func run(call *cli.Call) error {
	if len(call.Args) > 0 {
		return errors.New("status takes only options; give an address as in --url redis://HOST:PORT")
	}
	session, err := remote.NewSession(call)
	if err != nil {
		return err
	}
	defer session.Close()
	session.DB = 0 // the report covers all databases, and an ordinary port has only this one
	seeds, err := session.Seeds()
	if err != nil {
		return err
	}
	nodes, outsiders := discover(session, seeds)
	nodes.observe(func(answering group) {
		time.Sleep(sampleTime)
		var all sync.WaitGroup
		for _, n := range answering {
			all.Go(func() { n.read(session) })
		}
		all.Wait()
	})
	r := newReport(nodes, outsiders, session.AskQuorum())
	if call.Has("nodes-only") {
		r.keepProblemsOfNodes()
	}
	if err := call.Print(r); err != nil || r.Well {
		return err
	}
	return cli.ErrReported
}

// reloadReadings is how many more readings different policy files get. Nodes that read the same file
// reload it within a second of each other.
const reloadReadings = 2

// observe takes the second reading, and further ones while the nodes may be in the middle of a reload.
func (g group) observe(readAgain func(answering group)) {
	for range 1 + reloadReadings {
		if answering := g.where((*node).answers); len(answering) > 0 {
			readAgain(answering)
		}
		if g.checkPolicies() == nil {
			return
		}
	}
}
