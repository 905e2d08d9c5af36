package server

import "github.com/cellserver/cellserver/internal/server/observe"

// This file gathers figures on a loop's connections: how many wait, and how much memory their buffers take. At each tick the
// loop looks at some of them and adds up, round after round. Looking at all of them at once would delay the clients of a large
// server.

// surveyedAtOnce is how many connections are looked at per tick, which takes some 20 microseconds. While a loop has no more
// than that, INFO's figures on them are at most one tick old.
const surveyedAtOnce = 1000

// A survey is a round over the connections of a loop.
type survey struct {
	conns []*conn // all of them, in no particular order; conn.surveyIndex is the index
	next  int     // index of the next one to look at
	soFar observe.Clients
}

func (s *survey) add(c *conn) {
	c.surveyIndex = len(s.conns)
	s.conns = append(s.conns, c)
}

// remove removes a connection. The last one moves to its place, where this round may miss it.
func (s *survey) remove(c *conn) {
	i, last := c.surveyIndex, len(s.conns)-1
	if i > last || s.conns[i] != c {
		return // it was never added
	}
	s.conns[i] = s.conns[last]
	s.conns[i].surveyIndex = i
	s.conns[last] = nil
	s.conns = s.conns[:last]
}

// goOn looks at the next connections. At the end of a round it returns the sum, and the next call starts a new round.
func (s *survey) goOn() (sum observe.Clients, ended bool) {
	first := min(s.next, len(s.conns))
	s.next = min(first+surveyedAtOnce, len(s.conns))
	for _, c := range s.conns[first:s.next] {
		s.soFar.Add(c.figures())
	}
	if s.next < len(s.conns) {
		return sum, false
	}
	sum = s.soFar
	s.next, s.soFar = 0, observe.Clients{}
	return sum, true
}

// figures returns what the connection adds to the survey.
func (c *conn) figures() observe.Clients {
	f := observe.Clients{
		MemoryBytes:   c.allBytes(),
		LongestInput:  len(c.in),
		LongestOutput: c.unsentBytes(),
	}
	if c.waiting {
		f.Waiting = 1
	}
	if c.waiting && c.task != nil {
		// A wait without a timeout has the longest one there is.
		if wait, ok := c.task.steps.(*replicaWait); ok && wait.untilNs-c.loop.now < int64(longestPause/2) {
			f.WithTimeout = 1
		}
	}
	if c.follows() {
		f.ReplicaBytes = f.MemoryBytes
	}
	if c.tracking.on {
		f.Tracking = 1
	}
	return f
}

// surveyClients continues the survey and publishes the result of a finished round.
func (l *loop) surveyClients() {
	if sum, ended := l.survey.goOn(); ended {
		l.published.SetClients(sum)
	}
}
