package server

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// This file keeps the books of TestOverlappingFaults. faults_safety_test.go checks that no answer is wrong,
// and faults_liveness_test.go that answers come soon enough. A slow recovery never excuses a wrong count.

// budget is the count of the limit that the ledger's clients use.
const budget = 20_000

var budgetCall = []string{"CL.THROTTLE", "budget", "WINDOW", fmt.Sprint(budget), "MONTH"}

// A faultLedger has the calls that a testCluster has answered, and knows which node must have which.
type faultLedger struct {
	cluster *testCluster

	mu      sync.Mutex
	answers []ledgerAnswer // those that still count, by rising usage
	copies  map[*testNode]*ledgerCopy
	noted   map[string]bool // the properties that have failed, and the exceptions that were needed

	highest     int       // the usage of any answer, also of a lost one
	floor       int       // the least usage from which any files may go on
	recoveredAt time.Time // when an operator last overrode the cluster

	ledgerLiveness
}

type ledgerAnswer struct {
	at     time.Time
	usage  int
	node   *testNode
	by     *Server
	epoch  uint64
	stream replication.History
}

// A ledgerCopy is what a node has of the answers, and what has happened to it.
type ledgerCopy struct {
	server       *Server // the process that has got them
	usage, saved int     // in its memory, and at least in its files
	isSpoiled    bool    // its files were, and it has not had the keys since
	isLeftBehind bool    // its files had more than those from which a master went on

	isCalled    bool // its client waits for a reply
	lostReplies int  // to calls that it may have counted, and that no answer has shown yet

	faults       int // that affect the node now
	healthySince time.Time
	isFollowing  bool      // its link to a master is up
	missedAt     time.Time // of the last answer that came while it had a fault or no link
	killedAt     time.Time // while it ran, which excludes the end of a planned stop
	spoiledAt    time.Time
	cutUntil     time.Time // the end of the last cut of a route to or from it
	diskUntil    time.Time // the end of its disk's last trouble
	fullUntil    time.Time // the same, if that disk was full

	copyLiveness
}

func newFaultLedger(c *testCluster) *faultLedger {
	l := &faultLedger{cluster: c, copies: map[*testNode]*ledgerCopy{}, answers: []ledgerAnswer{{at: time.Now()}}, noted: map[string]bool{}}
	for _, n := range c.nodes {
		l.copies[n] = &ledgerCopy{}
	}
	return l
}

func (l *faultLedger) last() ledgerAnswer { return l.answers[len(l.answers)-1] }

// fail reports the first violation of a property, which is safety or liveness. Later ones mostly follow from it.
func (l *faultLedger) fail(property, format string, args ...any) {
	if !l.noted[property] {
		l.noted[property] = true
		l.cluster.note("FAILED: "+property+": "+format, args...)
		l.cluster.t.Errorf(property+": "+format, args...)
	}
}

// allow logs that a run has needed an exception. So go test -v shows which seeds reproduce it.
func (l *faultLedger) allow(exception string) {
	if !l.noted[exception] {
		l.noted[exception] = true
		l.cluster.note("allowed: %s", exception)
		l.cluster.t.Log("allowed:", exception)
	}
}

// update changes what the ledger knows of a node.
func (l *faultLedger) update(n *testNode, change func(c *ledgerCopy)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change(l.copies[n])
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

// noteCut says that a route between two nodes is cut from now on.
func (l *faultLedger) noteCut(lasts time.Duration, from, to *testNode) {
	for n, other := range map[*testNode]*Server{from: to.server(), to: from.server()} {
		l.update(n, func(c *ledgerCopy) {
			if other != nil && other.view.Load().Self.ID == c.leader {
				c.leaderCutAt = time.Now()
			}
			if until := time.Now().Add(lasts); until.After(c.cutUntil) {
				c.cutUntil = until
			}
		})
	}
}

// noteDisk says that a node's disk has trouble from now on.
func (l *faultLedger) noteDisk(n *testNode, trouble diskTrouble, lasts time.Duration) {
	l.update(n, func(c *ledgerCopy) {
		c.diskUntil = time.Now().Add(lasts)
		if trouble == diskFull {
			c.fullUntil = c.diskUntil
		}
	})
}

func (l *faultLedger) isHealthy(n *testNode) bool {
	return l.copies[n].faults == 0 && n.server() != nil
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
			l.update(n, func(c *ledgerCopy) { c.isCalled = true })
			_, _ = io.WriteString(conn, command)
			reply, err := respclient.Read(in)
			if err != nil {
				l.update(n, func(c *ledgerCopy) { c.isCalled, c.lostReplies = false, c.lostReplies+1 })
				break
			}
			l.update(n, func(c *ledgerCopy) { c.isCalled = false })
			var limit, remaining int
			if _, err := fmt.Sscanf(reply.String(), "[0 %d %d", &limit, &remaining); err == nil {
				l.record(ledgerAnswer{time.Now(), limit - remaining, n, s, max(epoch, s.view.Load().Self.Epoch), s.stream.History()})
			}
		}
		conn.Close()
	}
}

func (l *faultLedger) record(a ledgerAnswer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if last := l.last(); a.by != last.by || a.epoch != last.epoch {
		l.cluster.note("%s answers in epoch %d, with usage %d after %d", a.node, a.epoch, a.usage, last.usage)
	}
	l.checkAnswer(a)
	l.answers, l.highest, l.floor = append(l.answers, a), max(l.highest, a.usage), 0
	own := l.copies[a.node]
	own.server, own.usage, own.isSpoiled, own.lostReplies = a.by, a.usage, false, 0
	if a.by.store.AOF().Trouble() == nil {
		own.saved = a.usage
	}
	for _, c := range l.copies {
		if c != own && (!c.isFollowing || c.faults > 0 || c.cutUntil.After(a.at)) {
			c.missedAt = a.at
		}
	}
}

// check looks at all nodes at one moment.
func (l *faultLedger) check() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for n := range l.copies {
		l.observeReplica(n)
	}
	masters := l.cluster.masters()
	if len(masters) > 1 {
		l.fail(safety, "%v are all masters", masters)
	}
	l.checkOutage(masters)
	l.checkPorts(masters)
}

// observeReplica credits a replica with the latest answer that its stream has reached.
func (l *faultLedger) observeReplica(n *testNode) {
	s, c := n.server(), l.copies[n]
	c.isFollowing = false
	if s == nil {
		return
	}
	if link := s.status().link; link == nil || !link.IsUp() {
		return
	}
	c.isFollowing = true
	has := s.stream.History()
	if has.ID == l.last().stream.ID {
		c.server = s // it has copied the master's keys, even if no answer has reached it since
	}
	for _, a := range slices.Backward(l.answers) {
		if has.ID != a.stream.ID || has.Offset < a.stream.Offset {
			continue
		}
		c.server, c.usage, c.isSpoiled = s, a.usage, false
		if a.by == l.last().by && a.by != s {
			c.lostReplies = 0 // this master's answers have shown whether they count
		}
		if aof := s.store.AOF(); aof.Trouble() == nil && aof.Stats().QueuedBytes == 0 && n.trouble.Load() == diskWorks {
			c.saved = max(c.saved, c.usage)
		}
		return
	}
}
