package server

import (
	"time"

	"github.com/cellserver/cellserver/resp"
)

// This file executes commands that have to wait for other servers. A goroutine does so, and the connection is left alone meanwhile.

// A job is the task of such a command.
type job struct {
	conn  *conn
	work  func() (reply func(w *resp.Writer)) // runs on the goroutine
	begun bool
	done  func(w *resp.Writer) // the reply; nil: not yet
}

// inBackground has work done for the loop's client. Within a transaction or a script the loop waits for it.
func (l *loop) inBackground(words [][]byte, w *resp.Writer, work func() (reply func(w *resp.Writer))) {
	l.inSteps(words, w, &job{conn: l.client, work: work})
}

func (j *job) step(l *loop, _ [][]byte, _ *resp.Writer, until time.Duration) (done bool) {
	switch {
	case until == atOnce:
		j.awaitIn(l)
	case !j.begun:
		j.begun = true
		j.conn.suspend()
		l.server.keepers.Go(func() {
			reply := j.work()
			l.post(&envelope{Deliver: func(*loop) { j.end(reply) }})
		})
	}
	return j.done != nil
}

// awaitIn has the loop wait for the work in the middle of a transaction or a script. It goes on serving its connections: the other servers may
// need one of them.
func (j *job) awaitIn(l *loop) {
	done := make(chan func(w *resp.Writer), 1)
	l.server.keepers.Go(func() {
		done <- j.work()
		l.poller.Wake() // or each command of a transaction would take busyWait
	})
	for j.done == nil {
		select {
		case j.done = <-done:
		default:
			l.busyPass(busyWait)
		}
	}
}

// end has the task take its last step.
func (j *job) end(reply func(w *resp.Writer)) {
	j.done = reply
	j.conn.resume()
}

func (j *job) reply(w *resp.Writer) { j.done(w) }

func (j *job) gathered() *gathering { return nil }

// refusesInStep refuses a command within a transaction or a script if its work includes showing the loops another map: that waits for the
// shards, which the step may hold.
func (l *loop) refusesInStep(w *resp.Writer) bool {
	if l.holds == nil {
		return false
	}
	w.Error("ERR This command is not possible within a transaction or a script")
	return true
}
