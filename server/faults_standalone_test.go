package server

import (
	"bufio"
	"context"
	"io"
	"regexp"
	"time"
)

// maxPortOutage is maxOutage for standalone-port, where a relay first has to give up on the old master.
const maxPortOutage = maxOutage + testTimeout

// standaloneReplies are those that a standalone server with replicas can give too.
var standaloneReplies = regexp.MustCompile(`^(\[0 |-(MASTERDOWN|MISCONF|NOREPLICAS|READONLY) )`)

// keepCallingPort is a plain client of one node's standalone-port. Like many, it has no timeout.
func (l *faultLedger) keepCallingPort(ctx context.Context, n *testNode) {
	const pause = 300 * time.Millisecond
	for ; ctx.Err() == nil; time.Sleep(pause) {
		conn, err := dialerOf(l.cluster.t)(ctx, "tcp", n.ip+":6380")
		if err != nil {
			continue
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		in := bufio.NewReader(conn)
		_, _ = io.WriteString(conn, "SELECT 1\r\n")
		if reply, err := readReply(in); err == nil && reply != "OK" {
			l.recordPort(n, reply)
		}
		for ; ; time.Sleep(pause) {
			_, _ = io.WriteString(conn, "CL.MTHROTTLE a 999 1000 1 1 b 999 1000 1 1\r\n")
			reply, err := readReply(in)
			if err != nil {
				break
			}
			l.recordPort(n, reply)
		}
		conn.Close()
	}
}

func (l *faultLedger) recordPort(n *testNode, reply string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !standaloneReplies.MatchString(reply) {
		l.fail("the standalone port of %s answers %s", n, reply)
	}
	if reply[0] != '-' {
		l.copies[n].portAnswered, l.copies[n].readyAnswered = time.Now(), time.Now()
	}
}

// checkPorts checks that the port of every healthy node answers if a healthy master must, and that a
// node that is ready answers while the master does, whatever its faults.
func (l *faultLedger) checkPorts(masters []*testNode) {
	for _, n := range masters {
		l.leader.note(n)
	}
	for n, c := range l.copies {
		c.leader.note(n)
		if len(masters) != 1 || time.Since(l.last().at) > time.Second || !n.isReady() || c.readyAnswered.IsZero() {
			c.readyAnswered = time.Now()
		}
		// A replica that loses its master and then the leader cannot tell that from a failover with an
		// election, during which it must stay ready. So a new leader starts the count again, once. A master
		// that is cut off from that leader never hears of it, and is about to be replaced.
		const maxSilence = 2*testTimeout + time.Second
		sinceElection := min(time.Since(l.leader.since), time.Since(c.leader.since))
		if silent := time.Since(c.readyAnswered); min(silent, sinceElection) > maxSilence || silent > maxSilence+2*testTimeout {
			l.fail("%s is ready, but its standalone port has answered no call for %v", n, silent)
		}
		if !l.isHealthy(n) || len(masters) == 1 && !l.isHealthy(masters[0]) || c.portAnswered.IsZero() {
			c.portAnswered = time.Now()
		}
		if min(time.Since(l.excused), time.Since(c.portAnswered)) > maxPortOutage {
			l.fail("the standalone port of %s has answered no call for %v", n, maxPortOutage)
		}
	}
}

// note records when a node first knows of another leader.
func (l *ledgerLeader) note(n *testNode) {
	s := n.server()
	if s == nil {
		return
	}
	if leader := s.member.Leader(); leader != nil && leader.ID != l.id {
		*l = ledgerLeader{leader.ID, time.Now()}
	}
}
