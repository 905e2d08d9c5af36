package server

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/cellserver/cellserver/internal/respclient"
	"github.com/cellserver/cellserver/replication"
)

const (
	// budget is the count of the limit that the ledger's clients use, and budgetSlack how much of its
	// usage aof-slack-percent lets a killed master forget.
	budget      = 20_000
	budgetSlack = budget / 1000
	// maxOutage is how long calls may fail after the last fault has begun or ended, if a majority and a
	// complete copy are healthy.
	maxOutage = 4 * testTimeout
	// maxLostSpan is how far back a failover may lose calls: cluster-replica-validity-factor's default,
	// the period of a master's pings, and its last lease.
	maxLostSpan = 10*testTimeout + 12*time.Second + testTimeout
)

var budgetCall = []string{"CL.THROTTLE", "budget", "WINDOW", fmt.Sprint(budget), "MONTH"}

// A faultLedger has the calls that a testCluster has answered, and knows which node must have which.
type faultLedger struct {
	cluster *testCluster

	mu       sync.Mutex
	answers  []ledgerAnswer // those that still count, by rising usage
	copies   map[*testNode]*ledgerCopy
	excused  time.Time // until when calls did not have to be answered
	longest  time.Duration
	failures int
	floor    int          // the least usage from which any files may go on
	leader   ledgerLeader // the one that the master knows
}

type ledgerLeader struct {
	id    string
	since time.Time
}

type ledgerAnswer struct {
	at     time.Time
	usage  int
	by     *Server
	epoch  uint64
	stream replication.History
}

// A ledgerCopy is what a node has of the answers.
type ledgerCopy struct {
	server        *Server // the process that has got them
	usage, saved  int     // in its memory, and at least in its files
	faults        int     // that affect the node now
	healthySince  time.Time
	portAnswered  time.Time // when its standalone-port last did, or did not have to
	readyAnswered time.Time // the same, if only a node that is ready has to
	cutUntil      time.Time // the end of the last cut of a route to or from it
	isSpoiled     bool      // its files were, and it has not had the keys since
	isLeftBehind  bool      // its files had more than those from which a master went on

	link   ledgerLink   // its last one that was up, even if it has brought no answer
	leader ledgerLeader // the one that it knows
}

type ledgerLink struct{ replica, master *Server }

func newFaultLedger(c *testCluster) *faultLedger {
	l := &faultLedger{cluster: c, copies: map[*testNode]*ledgerCopy{}, answers: []ledgerAnswer{{at: time.Now()}}}
	for _, n := range c.nodes {
		l.copies[n] = &ledgerCopy{}
	}
	return l
}

func (l *faultLedger) last() ledgerAnswer { return l.answers[len(l.answers)-1] }

func (l *faultLedger) fail(format string, args ...any) {
	l.failures++
	if l.failures == 1 {
		l.cluster.note("FAILED: "+format, args...)
		l.cluster.t.Errorf(format, args...)
	}
}

// affect counts a fault of some nodes as begun, with 1, or as ended, with -1.
func (l *faultLedger) affect(change int, nodes ...*testNode) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.excused = time.Now()
	for _, n := range nodes {
		l.copies[n].faults += change
		l.copies[n].healthySince = time.Now()
	}
}

// keepCalling calls one node until ctx ends, whatever its role. It never gives up on a reply, so it gets
// any that is sent late.
func (l *faultLedger) keepCalling(ctx context.Context, n *testNode, command string) {
	const pause = 200 * time.Millisecond
	for ; ctx.Err() == nil; time.Sleep(pause) {
		s := n.server()
		conn, err := dialerOf(l.cluster.t)(ctx, "tcp", n.ip+":6379")
		if err != nil {
			continue
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		for in := bufio.NewReader(conn); s != nil; time.Sleep(pause) {
			epoch := s.view.Load().Self.Epoch // which is 0 on a replica
			_, _ = io.WriteString(conn, command)
			reply, err := respclient.Read(in)
			if err != nil {
				break
			}
			var limit, remaining int
			if _, err := fmt.Sscanf(reply.String(), "[0 %d %d", &limit, &remaining); err == nil {
				l.record(n, ledgerAnswer{time.Now(), limit - remaining, s, max(epoch, s.view.Load().Self.Epoch), s.stream.History()})
			}
		}
		conn.Close()
	}
}

func (l *faultLedger) record(n *testNode, a ledgerAnswer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	last := l.last()
	if a.by != last.by || a.epoch != last.epoch {
		l.cluster.note("%s answers in epoch %d, with usage %d after %d", n, a.epoch, a.usage, last.usage)
	}
	if a.epoch < last.epoch {
		l.fail("%s has answered after its successor", n)
	}
	if a.by.scripts.Lookup([]byte(shaOf(ledgerScript))) == nil {
		l.fail("%s lacks the script", n)
	}
	if a.usage <= last.usage {
		l.checkLoss(n, a.by, a.usage-1)
	}
	if ahead := time.Until(time.Unix(0, a.by.clock.Now())); ahead > time.Second {
		l.fail("%s decides by a time that is %v ahead", n, ahead)
	}
	l.answers = append(l.answers, a)
	own := l.copies[n]
	own.server, own.usage, own.isSpoiled, l.floor = a.by, a.usage, false, 0
	if a.by.store.AOF().Trouble() == nil {
		own.saved = a.usage
		if c := a.by.config(); c.AOFSlackPercent > 0 && c.SyncReplicas == 0 {
			own.saved -= budgetSlack
		}
	}
}

// checkLoss checks that a master which goes on from an earlier usage is allowed to.
func (l *faultLedger) checkLoss(master *testNode, by *Server, kept int) {
	last, own := l.last(), l.copies[master]
	first := slices.IndexFunc(l.answers, func(a ledgerAnswer) bool { return a.usage > kept })
	switch hasRestarted := own.server != master.server(); {
	case hasRestarted && kept < own.saved:
		l.fail("%s goes on from %d, but its files had %d", master, kept, own.saved)
	case hasRestarted:
		l.checkFiles(master, by, kept)
	case kept < own.usage:
		l.fail("%s goes on from %d, but it had %d", master, kept, own.usage)
	case last.at.Sub(l.answers[first].at) > maxLostSpan && l.answers[first].by == last.by:
		l.fail("%s has taken over without the calls of %v", master, last.at.Sub(l.answers[first].at))
	}
	for n, c := range l.copies {
		// A master that is cut off loses what only it has, whichever end of the route is at fault.
		if l.isHealthy(n) && c.healthySince.Before(last.at.Add(-testTimeout)) && c.server == n.server() && c.usage > kept &&
			!(c.server == last.by && c.cutUntil.After(last.at)) {
			l.fail("%s goes on from %d, although the healthy %s had %d", master, kept, n, c.usage)
		}
		c.usage, c.saved = min(c.usage, kept), min(c.saved, kept)
	}
	l.answers = l.answers[:first]
}

// noteCut says that a route between two nodes is cut from now on.
func (l *faultLedger) noteCut(lasts time.Duration, ends ...*testNode) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range ends {
		if until := time.Now().Add(lasts); until.After(l.copies[n].cutUntil) {
			l.copies[n].cutUntil = until
		}
	}
}

func (l *faultLedger) isHealthy(n *testNode) bool {
	return l.copies[n].faults == 0 && n.server() != nil
}

// check notes how far the replicas are, and checks that there is exactly one master if there can be one.
func (l *faultLedger) check() {
	l.mu.Lock()
	defer l.mu.Unlock()
	masters := l.cluster.masters()
	if len(masters) > 1 {
		l.fail("%v are all masters", masters)
	}
	last, healthy, hasCopy := l.last(), 0, false
	for n, c := range l.copies {
		s := n.server()
		if s == nil {
			continue
		}
		link := s.status().link
		isUp := link != nil && link.IsUp()
		if isUp && s.stream.History().ID == last.stream.ID {
			c.link = ledgerLink{s, last.by}
		}
		if isUp && s.stream.Has(last.stream.ID, last.stream.Offset) {
			c.server, c.usage, c.isSpoiled = s, last.usage, false
			if aof := s.store.AOF(); aof.Trouble() == nil && aof.Stats().QueuedBytes == 0 && n.trouble.Load() == diskWorks {
				c.saved = max(c.saved, c.usage-budgetSlack) // it may have skipped calls as a master
			}
		}
		if l.isHealthy(n) {
			healthy++
			// A restarted master needs the leader, and its restarted replicas may not take over without it.
			hasCopy = hasCopy || c.server == s && c.usage == last.usage || s.view.Load().Self.IsMaster() && !c.isSpoiled && time.Now().After(c.cutUntil)
		}
	}
	// appendfsync always asks for MISCONF on a full disk.
	refuses := len(masters) == 1 && masters[0].server() != nil && masters[0].server().diskTrouble() != nil
	if healthy <= len(l.copies)/2 || !hasCopy && healthy < len(l.copies) || refuses {
		l.excused = time.Now()
	}
	l.checkPorts(masters)
	outage := min(time.Since(l.excused), time.Since(last.at))
	l.longest = max(l.longest, outage)
	if outage > maxOutage {
		l.fail("no call was answered for %v, although a majority and a complete copy are healthy", maxOutage)
	}
}
