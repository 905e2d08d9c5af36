package server

import (
	"fmt"
)

// check panics if the state of a loop contradicts that of its connections. It is called between two passes: by loops under the
// build tag invariants, and always by tests that run passes by hand.
func (l *loop) check() {
	assert := func(holds bool, c *conn, rule string) {
		if !holds {
			panic(fmt.Sprintf("server: connection %d: %s", c.id, rule))
		}
	}
	if l.holds != nil || l.refusing || len(l.uncommitted) > 0 {
		panic("server: a step, a busy pass or an uncommitted batch outlives its pass")
	}
	queued := make(map[*conn]int)
	for _, q := range []*connQueue{&l.turns, &l.heavy} {
		for _, c := range q.conns[q.first:] {
			queued[c]++
		}
	}
	pushed := make(map[*conn]int)
	for _, c := range l.pushed.conns[l.pushed.first:] {
		pushed[c]++
	}
	for _, c := range l.waiting {
		assert(c.waiting || c.life == closed, c, "is in the loop's list of waiting connections, but does not wait")
	}
	clientMemory := 0
	for _, c := range l.conns {
		clientMemory += c.memoryBytes
		assert(c.memoryBytes == c.chargeable(), c, "is charged with other memory than it has")
		assert(c.life != closed, c, "is closed and still the loop's")
		assert(queued[c] == count(c.queued), c, "disagrees with the loop on whether it is queued for a turn")
		assert(pushed[c] == count(c.pushed), c, "disagrees with the loop on whether output was pushed to it")
		assert(has(l.full, c) == c.full, c, "disagrees with the loop on whether it is full")
		assert(!c.full || c.stalled(), c, "is full without unsent output")
		assert(has(l.monitors, c) == c.monitoring, c, "disagrees with the loop on whether it monitors")
		if c.batch != nil {
			assert(c.task == nil, c, "is in a batch and has a task")
			continue // the rest is settled when the batch is answered
		}
		assert(c.held == nil || c.pending, c, "has a held command, but nothing pending")
		idle := c.life != alive || c.full || c.waiting || !c.pending && !c.readable && c.task == nil
		assert(idle || c.queued, c, "has work to do, but is not queued for a turn")
	}
	if int64(clientMemory) != l.clientMemory.Load() {
		panic("server: the memory of a loop's clients is another than their sum")
	}
}

// chargeable adds up the memory that the connection should have been charged for.
func (c *conn) chargeable() (bytes int) {
	bytes = idleConnBytes + c.transportBytes + cap(c.buffer) + c.unsent.held + len(c.name) + len(c.libName) + len(c.libVer)
	if c.held != nil {
		bytes += c.held.bytes
	}
	if c.multi != nil {
		bytes += c.multi.bytes
	}
	if c.subs != nil {
		bytes += c.subs.bytes
	}
	for _, watched := range c.watched {
		bytes += watched.bytes
	}
	return bytes
}

func count(is bool) int {
	if is {
		return 1
	}
	return 0
}

func has(set connSet, c *conn) bool {
	_, found := set[c]
	return found
}
