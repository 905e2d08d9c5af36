package server

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// This file checks that a count is lost or doubled only where docs/operate/persistence.md says so.

const safety = "safety"

// A loss is an event in that page's table, by the words that begin its row.
type loss string

const (
	lossByKill      loss = "`kill -9`"
	lossOnFullDisk  loss = "A [full disk]"
	lossOfFiles     loss = "[Damaged, missing or older files]"
	lossInFailover  loss = "[A failover]"
	lossInRecovery  loss = "A [recovery]"
	lossInPartition loss = "[A network partition]"
	lossOfReply     loss = "[A reply is lost]"
	noLoss          loss = "A planned restart or failover | Nothing that the server has answered."
)

// restartedSuccessor is the case of lossInPartition in which the new master goes on from its files.
const restartedSuccessor = "a restarted replica succeeds a master that is cut off"

// maxLostSpan is how far back a failover may lose calls: cluster-replica-validity-factor's default,
// the period of a master's pings, and its last lease.
const maxLostSpan = 10*testTimeout + 12*time.Second + testTimeout

func TestManualNamesTheLedgersLosses(t *testing.T) {
	page, err := os.ReadFile("../../docs/operate/persistence.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range []loss{lossByKill, lossOnFullDisk, lossOfFiles, lossInFailover, lossInRecovery, lossInPartition, lossOfReply, noLoss} {
		if !strings.Contains(string(page), "\n| "+string(row)) {
			t.Errorf("persistence.md has no row that begins with %s", row)
		}
	}
}

// checkAnswer compares an answer with those before it.
func (l *faultLedger) checkAnswer(a ledgerAnswer) {
	last := l.last()
	if a.epoch < last.epoch {
		l.fail(safety, "%s has answered after its successor", a.node)
	}
	if !a.by.store.Scripts.Has([]byte(shaOf(ledgerScript))) {
		l.fail(safety, "%s lacks the script", a.node)
	}
	if ahead := time.Until(time.Unix(0, a.by.clock.Now())); ahead > time.Second {
		l.fail(safety, "%s decides by a time that is %v ahead", a.node, ahead)
	}
	switch {
	case a.usage <= last.usage:
		l.checkLoss(a)
	case a.usage > last.usage+1:
		l.checkSurplus(a)
	}
}

// checkSurplus checks an answer that counts more than its own call. Only a call without a reply may explain that.
func (l *faultLedger) checkSurplus(a ledgerAnswer) {
	last := l.last()
	before, unanswered := last.usage, l.copies[a.node].lostReplies
	if a.by != last.by || a.epoch != last.epoch {
		// A new master may have the calls of any earlier one, also those that the last one lacked.
		before, unanswered = l.highest, 0
		for _, c := range l.copies {
			unanswered += c.lostReplies
			if c.isCalled {
				unanswered++
			}
		}
	}
	if a.usage > before+1+unanswered {
		l.fail(safety, "%s counts %d after %d, but only %d calls have had no reply", a.node, a.usage, before, unanswered)
		return
	}
	l.allow(string(lossOfReply))
}

// checkLoss checks an answer that goes on from an earlier usage, and takes the lost answers off the books.
func (l *faultLedger) checkLoss(a ledgerAnswer) {
	master, kept, last := a.node, a.usage-1, l.last()
	own, first := l.copies[master], slices.IndexFunc(l.answers, func(a ledgerAnswer) bool { return a.usage > kept })
	firstLost := l.answers[first]
	cause := l.causeOfLoss(master, firstLost.at)
	if cause == noLoss {
		l.fail(safety, "%s goes on from %d after %s had %d, although nothing unplanned has happened to them", master, kept, last.node, last.usage)
	} else {
		l.allow(string(cause))
	}

	switch hasRestarted := own.server != a.by; {
	case hasRestarted && kept < own.saved:
		l.fail(safety, "%s goes on from %d, but its files had %d", master, kept, own.saved)
	case hasRestarted:
		l.checkFiles(a)
	case kept < own.usage:
		l.fail(safety, "%s goes on from %d, but it had %d", master, kept, own.usage)
	case last.at.Sub(firstLost.at) > maxLostSpan && firstLost.by == last.by:
		l.fail(safety, "%s has taken over without the calls of %v", master, last.at.Sub(firstLost.at))
	}
	for n, c := range l.copies {
		wasAvailable := l.isHealthy(n) && c.healthySince.Before(last.at.Add(-testTimeout)) && c.server == n.server()
		if wasAvailable && c.usage > kept && !l.isCutOffMaster(c) {
			l.fail(safety, "%s goes on from %d, although the healthy %s had %d", master, kept, n, c.usage)
		}
		c.usage, c.saved = min(c.usage, kept), min(c.saved, kept)
	}
	l.answers = l.answers[:first]
}

// isCutOffMaster reports whether a copy is the last master's, and a route of it was cut after its last answer.
// In a partition it loses what only it has, whichever end of the route is at fault.
func (l *faultLedger) isCutOffMaster(c *ledgerCopy) bool {
	return c.server == l.last().by && c.cutUntil.After(l.last().at)
}

// causeOfLoss returns the event that lets a master lack the answers since some time, or noLoss.
func (l *faultLedger) causeOfLoss(master *testNode, since time.Time) loss {
	old, successor := l.copies[l.last().node], l.copies[master]
	hit := func(times ...time.Time) bool {
		return slices.ContainsFunc(times, func(at time.Time) bool { return !at.Before(since) })
	}
	isRestart := old == successor
	switch {
	case hit(l.recoveredAt):
		return lossInRecovery
	case hit(old.spoiledAt, successor.spoiledAt):
		return lossOfFiles
	case isRestart && hit(old.killedAt) && hit(old.fullUntil):
		return lossOnFullDisk
	case isRestart && hit(old.killedAt):
		return lossByKill
	case isRestart:
		return noLoss
	case l.isCutOffMaster(old):
		return lossInPartition
	case hit(old.killedAt, old.diskUntil, successor.killedAt, successor.missedAt):
		// The master could not hand over, or its successor was not there to get the changes.
		return lossInFailover
	}
	return noLoss
}

// checkFiles checks a master that goes on from its files against those of the other nodes.
func (l *faultLedger) checkFiles(a ledgerAnswer) {
	kept := a.usage - 1
	if kept < l.floor {
		l.fail(safety, "%s goes on from %d, although intact files had %d", a.node, kept, l.floor)
	}
	started := time.Now().Add(-a.by.clock.Uptime())
	for n, c := range l.copies {
		if c.saved <= kept {
			continue
		}
		c.isLeftBehind = true // so it must set its keys aside
		if wasAvailable := l.isHealthy(n) && c.healthySince.Before(started.Add(time.Second)); !wasAvailable {
			continue
		}
		if l.isCutOffMaster(c) {
			l.allow(restartedSuccessor)
		} else {
			l.fail(safety, "%s goes on from %d, although the files of the healthy %s had %d", a.node, kept, n, c.saved)
		}
	}
}
