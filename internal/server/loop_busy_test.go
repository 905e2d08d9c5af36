package server

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/resp"
)

// newStageOfTwo is a stage on the first of two loops. The second waits for input for ever, and gets no connections.
func newStageOfTwo(t *testing.T) stage {
	s := newStandingServer(t, 2)
	s.loops[1].shard.Release()
	s.loops[1].connections.Add(1000)
	return stage{s.loops[0], t}
}

// interrupt has a long script take all shards when the loop next waits for one. The script ends after a whole busy pass, which begins with meanwhile.
func (s stage) interrupt(meanwhile func(l *loop)) {
	inLine := make(chan struct{})
	isInLine := sync.OnceFunc(func() { close(inLine) })
	go s.server.shards.ExclusivelyAll(func(int) { isInLine(); runtime.Gosched() }, func() {
		secondPass := make(chan struct{})
		s.post(&envelope{Deliver: func(l *loop) {
			meanwhile(l)
			l.post(&envelope{Deliver: func(*loop) { close(secondPass) }})
		}})
		s.server.busy.begin()
		<-secondPass
		s.server.endBusyPeriod()
	})
	<-inLine
}

func TestBusyPassMayEmptyTheQueues(t *testing.T) {
	for _, isHeavy := range []bool{false, true} {
		s := newStageOfTwo(t)
		c, transport := s.join()
		c.heavy = isHeavy
		s.say(c, "PING\r\n")
		s.interrupt(func(*loop) {})
		s.turn()
		if got := transport.got.String(); got != "-"+errBusy+"\r\n" {
			t.Errorf("heavy: %t: got %q, want BUSY", isHeavy, got)
		}
	}
}

// Each of these commands waits for all shards, and then goes on with what closing would have taken from its connection.
func TestInterruptedConnectionIsClosedAfterItsCommand(t *testing.T) {
	manyKeys := strings.Join(strings.Split("abcdefghijklmnopqrstuvwxyz", ""), " ")
	for _, commands := range []string{
		"MULTI\r\nDBSIZE\r\nSUBSCRIBE news\r\nEXEC",
		"WATCH a\r\nMULTI\r\nDBSIZE\r\nDEL " + manyKeys + "\r\nEXEC",
	} {
		s := newStageOfTwo(t)
		c, transport := s.join()
		before, last := "", commands
		if at := strings.LastIndex(commands, "\n"); at >= 0 {
			before, last = commands[:at+1], commands[at+1:]
		}
		s.say(c, before)
		s.rest()
		transport.onRead = sync.OnceFunc(func() { s.interrupt(func(l *loop) { l.close(c) }) })
		s.say(c, last+"\r\nSET behind 1\r\n")
		s.rest()
		other, answers := s.join()
		s.say(other, "EXISTS behind\r\nPUBSUB CHANNELS\r\n")
		s.rest()
		if got := answers.got.String(); !transport.closed || got != ":0\r\n*0\r\n" {
			t.Errorf("%q: closed: %t; left behind: %q, want no key and no subscription", commands, transport.closed, got)
		}
	}
}

// waitsTwice is a task whose steps each write something, and wait for all shards.
type waitsTwice struct {
	steps  int
	before func()
}

func (w *waitsTwice) step(l *loop, _ [][]byte, reply *resp.Writer, _ time.Duration) bool {
	w.steps++
	reply.Simple(fmt.Sprint("step ", w.steps))
	w.before()
	l.exclusively(l.server.shards.All(), func() {})
	return w.steps == 2
}

func (*waitsTwice) reply(*resp.Writer)   {}
func (*waitsTwice) gathered() *gathering { return nil }

// A step has the connection's output buffer. A busy pass that sent it would also lend it to the next client.
func TestMessagesFollowTheInterruptedStep(t *testing.T) {
	s := newStageOfTwo(t)
	c, transport := s.join()
	work := &waitsTwice{before: func() { s.interrupt(func(*loop) { c.push([]byte("+message\r\n")) }) }}
	c.task = &task{steps: work, command: s.server.commands.named([]byte("watch"))}
	s.rouse(c)
	s.rest()
	if got, want := transport.got.String(), "+step 1\r\n+message\r\n+step 2\r\n+message\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The next step over all shards may go through the connections of every loop, as CLIENT LIST does.
func TestBusyPeriodOutlastsItsPasses(t *testing.T) {
	var period busyPeriod
	if period.join(func() {}) {
		t.Error("a busy pass has run without a script")
	}
	period.begin()
	var isInPass atomic.Bool
	begun, woken := make(chan struct{}), make(chan struct{})
	go period.join(func() {
		isInPass.Store(true)
		close(begun)
		<-woken
		time.Sleep(time.Millisecond)
		isInPass.Store(false)
	})
	<-begun
	period.end(func() { close(woken) })
	if isInPass.Load() || period.join(func() {}) {
		t.Error("a busy pass runs after the script's end")
	}
}
