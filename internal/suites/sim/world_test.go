package sim

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"runtime/debug"
	"strings"
	"time"

	"github.com/cellserver/cellserver/cluster"
)

// This file has time, chance, the network, and processes that wait for them.

// A world is everything that happens under one seed.
type world struct {
	random *rand.Rand
	now    time.Duration // which no node knows
	queue  []event       // a heap: the next is first
	count  uint64        // of events ever
	nodes  []*node
	cut    map[[2]*node]bool // from the first to the second nothing arrives
	disk   time.Duration     // how long the nodes' disks take
	trace  *strings.Builder  // nil: nobody reads it

	states  []state // what the log has come to, by index
	keys    []*key
	rules   cluster.Rules
	counts  map[string]int // how often things have happened
	failure string
}

// An event happens at a time. Of several at the same time, the one that was planned first is first.
type event struct {
	at    time.Duration
	order uint64
	do    func()
}

func (e *event) before(other *event) bool {
	return e.at < other.at || e.at == other.at && e.order < other.order
}

// after plans an event.
func (w *world) after(delay time.Duration, do func()) {
	w.count++
	q := append(w.queue, event{w.now + max(0, delay), w.count, do})
	for i := len(q) - 1; i > 0 && q[i].before(&q[(i-1)/2]); i = (i - 1) / 2 {
		q[i], q[(i-1)/2] = q[(i-1)/2], q[i]
	}
	w.queue = q
}

// next removes the first event from the queue.
func (w *world) next() event {
	q := w.queue
	first, last := q[0], len(q)-1
	q[0], q[last] = q[last], event{}
	q = q[:last]
	for i := 0; ; {
		child := 2*i + 1
		if child+1 < last && q[child+1].before(&q[child]) {
			child++
		}
		if child >= last || !q[child].before(&q[i]) {
			break
		}
		q[i], q[child] = q[child], q[i]
		i = child
	}
	w.queue = q
	return first
}

// run lets time pass until then, or until a rule is broken.
func (w *world) run(until time.Duration) {
	for w.failure == "" && len(w.queue) > 0 && w.queue[0].at <= until {
		e := w.next()
		w.now = e.at
		e.do()
	}
	w.now = until
}

// fail says that a rule is broken, which ends the simulation.
func (w *world) fail(format string, args ...any) {
	if w.failure == "" {
		w.failure = fmt.Sprintf("after %v: ", w.now) + fmt.Sprintf(format, args...)
		w.tell("%s", w.failure)
	}
}

// tell adds a line to the trace.
func (w *world) tell(format string, args ...any) {
	if w.trace != nil {
		fmt.Fprintf(w.trace, "%12v  %s\n", w.now.Round(time.Microsecond), fmt.Sprintf(format, args...))
	}
}

func (w *world) chance(one int) bool { return w.random.IntN(one) == 0 }

// between returns a time, each as likely.
func (w *world) between(least, most time.Duration) time.Duration {
	return least + time.Duration(w.random.Int64N(int64(most-least)+1))
}

// latency is how long a message takes.
func (w *world) latency() time.Duration {
	if w.chance(200) {
		return w.between(time.Millisecond, 2*nodeTimeout)
	}
	return w.between(100*time.Microsecond, time.Millisecond)
}

// send has a message arrive at a node, unless it is lost. A node that stands still finds it later.
func (w *world) send(from, to *node, arrive func()) {
	if from != to && (w.cut[[2]*node{from, to}] || w.chance(500)) {
		return
	}
	w.after(w.latency(), func() { to.run(to.boot, arrive) })
}

// A process is a goroutine of a node's program. Only one runs at a time, until it waits.
type process struct {
	*node
	boot    int
	turn    int // how often it has waited
	woken   bool
	next    func() (struct{}, bool)
	stop    func()
	suspend func(struct{}) bool
}

// ended is what a process panics with when its node has crashed.
type ended struct{}

// start starts a process.
func (n *node) start(do func(p *process)) {
	p := &process{node: n, boot: n.boot}
	p.next, p.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if reason := recover(); reason != nil && reason != (ended{}) {
				n.world.fail("%s panics: %v\n%s", n, reason, debug.Stack())
			}
		}()
		p.suspend = yield
		do(p)
	})
	n.processes = append(n.processes, p)
	p.next()
}

// wait returns true when the process is woken, or false after a time by the node's clock.
func (p *process) wait(patience time.Duration) (woken bool) {
	p.turn++
	turn := p.turn
	p.later(patience, func() { p.wake(turn, false) })
	if !p.suspend(struct{}{}) {
		panic(ended{})
	}
	return p.woken
}

// wake ends a wait, if it is still that one.
func (p *process) wake(turn int, woken bool) {
	if p.turn == turn {
		p.turn++
		p.woken = woken
		p.next()
	}
}

// sleep waits, and sometimes for longer than asked, as on a busy machine.
func (p *process) sleep(d time.Duration) {
	if p.world.chance(300) {
		d += p.world.between(0, nodeTimeout/5)
	}
	p.wait(d)
}

// until waits until a condition holds, and returns false if it does not in time.
func (p *process) until(patience time.Duration, holds func() bool) bool {
	end := p.clock() + patience
	for pause := 500 * time.Microsecond; !holds(); pause = min(2*pause, 20*time.Millisecond) {
		if p.clock() >= end {
			return false
		}
		p.sleep(pause)
	}
	return true
}

// ask has another node answer a question. It returns false if no answer comes in time.
func ask[T any](p *process, to *node, patience time.Duration, serve func(q *process) T) (answer T, answered bool) {
	if to == p.node {
		return serve(p), true
	}
	turn := p.turn + 1
	p.world.send(p.node, to, func() {
		to.start(func(q *process) {
			reply := serve(q)
			p.world.send(to, p.node, func() {
				if p.turn == turn {
					answer = reply
					p.wake(turn, true)
				}
			})
		})
	})
	if p.world.chance(200) { // the connection breaks, and nobody knows what has got through
		patience = p.world.between(0, time.Millisecond)
	}
	answered = p.wait(patience)
	return answer, answered
}
