package server

import "time"

// This file checks that calls are answered soon enough. It never looks at what they count.

const liveness = "liveness"

// The cases in which calls may fail for longer. TestLedgersExceptions brings each about.
const (
	masterAwaitsLeader = "a restarted master is cut off from the leader"
	readyInElection    = "a replica stays ready in an election"
	readyWithoutLeader = "a replica stays ready after its route to the leader is cut"
)

const (
	// maxOutage is how long calls may fail after the last fault has begun or ended, if a majority and a
	// complete copy are healthy.
	maxOutage = 4 * testTimeout
	// maxPortOutage is maxOutage for standalone-port, where a relay first has to give up on the old master.
	maxPortOutage = maxOutage + testTimeout

	// maxReadySilence is how long a node may call itself ready while it cannot reach the master that answers.
	// docs/operate/monitoring.md promises it, and twice as many timeouts if the node also loses the leader.
	maxReadySilence      = 2*testTimeout + time.Second
	maxLeaderlessSilence = maxReadySilence + 2*testTimeout
)

type ledgerLiveness struct {
	excused      time.Time // until when calls did not have to be answered
	masterCutOff time.Time // until when the only complete copy was in the files of a master with a cut route
	electedAt    time.Time // when a node last heard of a new leader
	longest      time.Duration
}

type copyLiveness struct {
	portAnswered  time.Time // when its standalone-port last did, or did not have to
	readyAnswered time.Time // the same, if only a node that is ready has to
	leader        string    // the ID of the last one that it knew
	leaderCutAt   time.Time // when a route between it and that leader was last cut
}

// checkOutage checks that there is a master if there can be one.
func (l *faultLedger) checkOutage(masters []*testNode) {
	last, healthy := l.last(), 0
	var hasCopyInMemory, hasMastersFiles, isMasterCutOff bool
	for n, c := range l.copies {
		if !l.isHealthy(n) {
			continue
		}
		healthy++
		s := n.server()
		hasCopyInMemory = hasCopyInMemory || c.server == s && c.usage == last.usage
		if s.view.Load().Self.IsMaster() && !c.isSpoiled {
			hasMastersFiles, isMasterCutOff = true, c.cutUntil.After(time.Now())
		}
	}
	lacksMajority := healthy <= len(l.copies)/2
	waitsForMissingNode := !hasCopyInMemory && healthy < len(l.copies) // which may have the best files
	// appendfsync always asks for MISCONF on a full disk.
	refuses := len(masters) == 1 && masters[0].server() != nil && masters[0].server().diskTrouble() != nil
	switch {
	case lacksMajority, refuses, waitsForMissingNode && !hasMastersFiles:
		l.excused = time.Now()
	case waitsForMissingNode && isMasterCutOff:
		l.masterCutOff = time.Now()
	}
	l.longest = max(l.longest, min(time.Since(l.excused), time.Since(l.masterCutOff), time.Since(last.at)))
	if l.isOverdue(last.at, maxOutage) {
		l.fail(liveness, "no call was answered for %v, although a majority and a complete copy are healthy", maxOutage)
	}
}

// isOverdue reports whether nothing excuses a silence since that answer for longer than the limit.
func (l *faultLedger) isOverdue(answered time.Time, limit time.Duration) bool {
	if time.Since(answered) <= limit || time.Since(l.excused) <= limit {
		return false
	}
	if time.Since(l.masterCutOff) <= limit {
		// A restarted master needs the leader, and its restarted replicas may not take over without it.
		l.allow(masterAwaitsLeader)
		return false
	}
	return true
}

// checkPorts checks that the port of every healthy node answers if a healthy master must, and that a
// node that is ready answers while the master does, whatever its faults.
func (l *faultLedger) checkPorts(masters []*testNode) {
	masterAnswers := len(masters) == 1 && time.Since(l.last().at) <= time.Second
	masterHasFault := len(masters) == 1 && !l.isHealthy(masters[0])
	for n, c := range l.copies {
		l.observeLeader(n)
		if !masterAnswers || !n.isReady() || c.readyAnswered.IsZero() {
			c.readyAnswered = time.Now()
		}
		switch silent := time.Since(c.readyAnswered); {
		case silent <= maxReadySilence:
		case silent <= maxLeaderlessSilence && time.Since(l.electedAt) <= maxReadySilence:
			// A replica that loses its master and then the leader cannot tell that from a failover with an
			// election, during which it must stay ready.
			l.allow(readyInElection)
		case silent <= maxLeaderlessSilence && time.Since(c.leaderCutAt) <= maxReadySilence:
			// Nor can it tell a leader that it no longer reaches from one that is being replaced.
			l.allow(readyWithoutLeader)
		default:
			l.fail(liveness, "%s is ready, but its standalone port has answered no call for %v", n, silent)
		}

		if !l.isHealthy(n) || masterHasFault || c.portAnswered.IsZero() {
			c.portAnswered = time.Now()
		}
		if l.isOverdue(c.portAnswered, maxPortOutage) {
			l.fail(liveness, "the standalone port of %s has answered no call for %v", n, maxPortOutage)
		}
	}
}

// observeLeader notes an election as soon as any node knows of it. A master that is cut off never does.
func (l *faultLedger) observeLeader(n *testNode) {
	s, c := n.server(), l.copies[n]
	if s == nil {
		return
	}
	if leader := s.member.Leader(); leader != nil && leader.ID != c.leader {
		c.leader, l.electedAt = leader.ID, time.Now()
	}
}
