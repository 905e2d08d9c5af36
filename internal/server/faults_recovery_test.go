package server

import (
	"bufio"
	"context"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// This file has the faults of TestOverlappingFaults in which an operator takes part.

// ledgerScript is loaded once, before the faults. Every master must have it.
const ledgerScript = "return redis.call(unpack(ARGV))"

// askAt returns the reply to a command, or "" if none comes.
func (r *faultRun) askAt(address, line string) string {
	conn, err := dialerOf(r.t)(r.t.Context(), "tcp", address)
	if err != nil {
		return ""
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	_, _ = io.WriteString(conn, line+"\r\n")
	reply, _ := respclient.Read(bufio.NewReader(conn))
	return reply.Text
}

// keepFollowingAdvice is an operator who cannot start the nodes that are down. It reads the logs every few
// seconds, and forces the failover that they advise.
func (r *faultRun) keepFollowingAdvice(ctx context.Context) {
	read := map[*testNode]int{}
	for ; ctx.Err() == nil; time.Sleep(2 * time.Second) {
		for _, n := range r.nodes {
			log := n.log()
			at, command := r.lastAdvice(log[min(read[n], len(log)):])
			read[n] = len(log)
			if command == "CLUSTER FAILOVER FORCE" && len(r.masters()) == 0 && at.server() != nil {
				r.ledger.noteRecovery()
				r.note("the operator's %s at %s: %s", command, at, r.askAt(at.ip+":6379", command))
			}
		}
	}
}

// planRecovery returns a fault that no node gets over by itself.
func (r *faultRun) planRecovery(random *rand.Rand, n *testNode, lasts time.Duration) func() {
	master := append(r.masters(), n)[0]
	runsAlone, rewrites := random.IntN(2) == 0, random.IntN(2) == 0
	return func() {
		var parts sync.WaitGroup
		defer parts.Wait()
		for _, each := range r.nodes {
			parts.Go(func() {
				switch {
				case each == master && runsAlone:
					time.Sleep(2 * time.Second)
					r.restart(each, 0, lasts/5, func() { r.runAlone(each, rewrites) })
				case each == master:
					time.Sleep(2 * time.Second)
					r.restart(each, 0, 15*time.Second+lasts)
				case each == n: // it misses the last calls
					r.restart(each, 0, 5*time.Second)
				default:
					time.Sleep(2 * time.Second)
					r.restart(each, 0, 3*time.Second)
				}
			})
		}
	}
}

// runAlone gives a node a key outside the cluster.
func (r *faultRun) runAlone(n *testNode, rewrites bool) {
	r.during("disk "+n.name, func() {
		r.note("%s runs alone", n)
		n.outsideCluster(func(alone *client) {
			alone.expect("SET alone yes", "OK")
			if rewrites {
				alone.run("BGREWRITEAOF")
			}
			time.Sleep(time.Second)
			r.ranAlone = n
			r.ledger.noteRecovery()
		})
	}, n)
}

// noteRecovery says that the next master may go on without a node's changes, if that node sets them aside.
func (l *faultLedger) noteRecovery() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.floor, l.excused, l.recoveredAt = 0, time.Now(), time.Now()
}

// checkSetAside checks in the end that what a recovery has left behind is in a file.
func (r *faultRun) checkSetAside() {
	isKept := func(n *testNode) bool { return slices.Contains(n.setAside("alone"), "yes") }
	if r.ranAlone != nil && r.nodes[0].dialPort().run("EXISTS alone") != "1" && !slices.ContainsFunc(r.nodes, isKept) {
		r.t.Errorf(safety+": the run of %s outside the cluster is lost", r.ranAlone)
	}
	r.ledger.mu.Lock()
	defer r.ledger.mu.Unlock()
	for n, c := range r.ledger.copies {
		if c.isLeftBehind && len(n.setAside("budget")) == 0 {
			r.t.Errorf(safety+": %s had more than a master that went on from its files, and has set nothing aside", n)
		}
	}
	for _, event := range []string{"runs alone", "FORCE at", "its own aside"} {
		r.t.Logf("%s: %d", event, strings.Count(r.history(), event))
	}
}
