package server

import (
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/resp"
)

// This file waits for replicas. A client does so with WAIT, and all changes do if sync-replicas asks for it: then their
// replies leave when enough replicas have them.
//
// No loop stands still meanwhile. It holds the replies back, gives their connections no turn, and has the stream ask all
// replicas how far they are. Each answer wakes the loops that wait.

// awaitsReplicas reports whether the loop has to look at the replicas' answers.
func (l *loop) awaitsReplicas() bool { return len(l.unconfirmed)+len(l.askers) > 0 }

// heardReplicas reports whether a replica has answered since the loop last looked.
func (l *loop) heardReplicas() bool {
	return l.awaitsReplicas() && l.server.replicas.acks.Load() != l.seenAcks
}

// askReplicas has all replicas say how far they are once they have what is in the stream now.
func (l *loop) askReplicas() {
	l.awaits.Store(true)
	if r := &l.server.replicas; r.isOn.Load() {
		r.asked.Store(true) // the next round of the stream includes the question: see feedReplicas
	}
}

// lookAtReplicas lets everything go on whose wait is over.
func (l *loop) lookAtReplicas() {
	if !l.awaitsReplicas() {
		return
	}
	if acks := l.server.replicas.acks.Load(); acks != l.seenAcks || l.now >= l.confirmBy() {
		l.seenAcks = acks
		l.releaseConfirmed()
		askers := l.askers
		l.askers = nil
		for _, t := range askers {
			if t.conn.life != closed && t.conn.transport.HasLeft() {
				l.close(t.conn) // nobody else would notice, as its input is not read
			} else {
				t.conn.resume() // for its next step, which finds out whether the wait is over
			}
		}
	}
	if !l.awaitsReplicas() {
		l.awaits.Store(false)
	}
}

// mustConfirm reports whether a batch has to wait for replicas, and begins to wait if so.
func (l *loop) mustConfirm(b *batch) bool {
	s := l.server
	wanted := s.config().SyncReplicas
	if wanted == 0 || b.position.Stream == 0 || s.replicas.reached(b.position.Stream, false) >= wanted {
		return false
	}
	b.entries = slices.DeleteFunc(b.entries, func(e entry) bool {
		if e.conn.follows() { // it may be the very replica that the batch waits for
			l.letGo(&e)
			return true
		}
		return false
	})
	b.parkedNs = l.now
	l.unconfirmed = append(l.unconfirmed, b)
	l.askReplicas()
	return true
}

// releaseConfirmed answers the batches that enough replicas have. If they take too long, the clients must not be told that their changes
// are safe, so their connections are closed.
func (l *loop) releaseConfirmed() {
	s := l.server
	wanted, patience := s.config().SyncReplicas, s.replicaPatience()
	for len(l.unconfirmed) > 0 {
		b := l.unconfirmed[0]
		if s.replicas.reached(b.position.Stream, false) < wanted {
			if l.now-b.parkedNs < int64(patience) {
				return
			}
			for i := range b.entries {
				l.close(b.entries[i].conn)
			}
		}
		l.unconfirmed[0] = nil
		if l.unconfirmed = l.unconfirmed[1:]; len(l.unconfirmed) == 0 {
			l.unconfirmed = nil
		}
		l.release(b)
	}
}

// confirmBy returns when the loop has to look at the replicas again, by the store's clock, even if none has answered.
func (l *loop) confirmBy() int64 {
	by := l.now + int64(clock.RestMost)
	if len(l.unconfirmed) > 0 {
		by = min(by, l.unconfirmed[0].parkedNs+int64(l.server.replicaPatience()))
	}
	for _, t := range l.askers {
		by = min(by, t.lookNs)
	}
	return by
}

// confirmLeft returns how long the loop may sleep without missing that.
func (l *loop) confirmLeft() time.Duration {
	if !l.awaitsReplicas() {
		return clock.RestMost
	}
	return max(0, time.Duration(l.confirmBy()-l.now)) + time.Millisecond // the poller truncates to whole milliseconds
}

const (
	// askerLookEvery is how often the loop looks whether a client that waits for replicas is still there.
	askerLookEvery = time.Second
	// logLookEvery is how often a client that waits for the log looks at it, which is synced once a second.
	logLookEvery = 10 * time.Millisecond
)

func (t *replicaWait) step(l *loop, _ [][]byte, _ *resp.Writer, until time.Duration) (done bool) {
	t.have = l.server.replicas.reached(t.offset, t.onDisk)
	waitsForLog := t.wantsLog && !t.logged()
	if until == atOnce || t.have >= t.wanted && !waitsForLog || l.now >= t.untilNs {
		return true
	}
	every := askerLookEvery
	if waitsForLog {
		every = logLookEvery
	}
	t.lookNs = min(t.untilNs, l.now+int64(every))
	t.conn.suspend()
	l.askers = append(l.askers, t)
	l.awaits.Store(true)
	if !t.asked {
		t.asked = true
		l.askReplicas()
	}
	return false
}

// logged reports whether the server's own log has everything on disk.
func (t *replicaWait) logged() bool { return t.log != nil && t.log.IsSynced(t.position) }

func (t *replicaWait) reply(w *resp.Writer) {
	if t.cutOff {
		w.Error("UNBLOCKED client unblocked via CLIENT UNBLOCK")
		return
	}
	if t.onDisk {
		w.Array(2)
		if t.logged() {
			w.Int(1)
		} else {
			w.Int(0)
		}
	}
	w.Int(int64(t.have))
}

func (t *replicaWait) gathered() *gathering { return nil }
