package sim

import (
	"bytes"
	"fmt"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/internal/lifecycle"
	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/replication"
	"github.com/cellserver/cellserver/shard"
)

// This file has a node's keys, and how they get to its replicas: what package server does with the streams of package replication. A copy of
// all keys is made and taken over at one moment each; package server tests the rest.

const (
	streamEvery = time.Millisecond // how long changes wait for others before they are sent
	pingEvery   = time.Second
	reconnect   = 20 * time.Millisecond
)

// data is what a node keeps.
type data struct {
	set     *shard.Set
	stream  *replication.Stream
	keeps   bool            // its keys survive a crash
	link    *link           // to its master; nil: it is one
	feeds   []*feed         // to its replicas
	sends   bool            // it is about to
	transit map[string]bool // keys that are on their way to another node
	held    []int           // slots that are: calls on them wait
	asOf    time.Duration   // it has everything that its master has decided until then
}

// A link leads from a replica to its master.
type link struct {
	master *node
	lifecycle.Link
	feed *feed
}

func (l *link) condition() lifecycle.Link {
	if l == nil {
		return lifecycle.Link{}
	}
	return l.Link
}

// A feed is the connection over which a master sends its stream.
type feed struct {
	reader  *replication.Reader
	replica *node
	boot    int // of the replica
	master  *node
	reign   int // the master's boot
	streams bool
	isLost  bool
	last    time.Duration // when the last bytes arrive
	sent    []piece       // under way, in order
	bytes   bytes.Buffer
	in      *replication.Link
	applier *persistence.Applier
}

// A piece is some of a stream, with everything that its master had decided then.
type piece struct {
	data []byte
	asOf time.Duration
}

// storeClock returns the time by which the node decides.
func (n *node) storeClock() int64 { return storeBegins + int64(n.world.now+n.store) }

func (n *node) newHistory() replication.History {
	n.world.count++
	return replication.History{ID: fmt.Sprintf("%040d", n.world.count)}
}

// load reads the keys at a start.
func (n *node) load() {
	if !n.keeps || n.set == nil {
		n.discard()
		n.set, n.asOf = shard.NewForSlots(1), -1
	}
	n.set.At(0).TellReplicas(nil)
	n.stream = replication.NewStream(n.newHistory(), 1<<20)
	n.link, n.feeds, n.sends, n.transit, n.held = nil, nil, false, map[string]bool{}, nil
	n.set.At(0).TellReplicas(n.stream)
}

// discard gives back the memory of the keys.
func (n *node) discard() {
	if n.set != nil {
		old := n.set.NewLoad()
		n.set.Adopt(old)
		old.Discard()
	}
}

func (n *node) engine() *engine.Engine {
	e := n.set.At(0).Engine()
	e.Advance(n.storeClock())
	return e
}

// takeRoleFromMap gives the node the role that it has in the map.
func (n *node) takeRoleFromMap(before, view *cluster.View) {
	master := view.Self.Master
	_ = n.send(lifecycle.MapChanged{MasterID: master, SameShard: before.SameShard(n.id, master), Link: n.link.condition()})
}

// send gives package lifecycle an event, and performs its actions.
func (n *node) send(event lifecycle.Event) error {
	next, actions, err := n.life.Step(n.clock(), event)
	n.life = next
	for _, action := range actions {
		n.perform(action)
	}
	return err
}

func (n *node) perform(action lifecycle.Action) {
	switch action.(type) {
	case lifecycle.BecomeMaster:
		n.world.tell("%s is a master", n)
		n.link = nil
		n.stream.Branch(n.newHistory().ID)
		n.stream.SetRelayed(false)
		n.set.At(0).TellReplicas(n.stream)
		n.cutReplicas()
	case lifecycle.BecomeReplica:
		master := n.world.node(n.view.Node(n.view.Self.Master))
		n.world.tell("%s follows %s", n, master)
		n.cutReplicas()
		n.set.At(0).TellReplicas(nil)
		n.stream.SetRelayed(true)
		l := &link{master: master}
		n.link = l
		n.start(func(p *process) { n.follow(p, l) })
	}
}

// A syncAnswer is how a master answers a replica.
type syncAnswer struct {
	feed    *feed
	history replication.History
	keys    map[string]int64 // nil: the replica goes on where it was
	asOf    time.Duration
}

// follow keeps a replica connected to its master.
func (n *node) follow(p *process, l *link) {
	for ; n.link == l; p.sleep(reconnect) {
		have := n.stream.History()
		answer, answered := ask(p, l.master, nodeTimeout, func(q *process) *syncAnswer { return q.attach(n, have) })
		if !answered || answer == nil || n.link != l {
			continue
		}
		if answer.keys != nil {
			load := n.set.NewLoad()
			load.Advance(n.storeClock())
			for name, tat := range answer.keys {
				load.Store(0, []byte(name), tat)
			}
			n.set.Adopt(load)
			load.Discard()
			n.stream.Restart(answer.history)
			n.asOf = answer.asOf
		} else if answer.history.ID != have.ID {
			n.stream.Branch(answer.history.ID)
		}
		n.stream.Relay(nil, 0)
		f := answer.feed
		f.in = replication.NewLink(&f.bytes)
		f.applier = persistence.NewApplier(engine.Databases, &shard.Sink{Set: n.set}, n.heed)
		l.IsUp, l.feed = true, f
		n.world.send(n, l.master, func() {
			f.streams = true
			l.master.pump()
		})
		for n.link == l && !f.isLost && f.master.boot == f.reign {
			p.sleep(reconnect)
		}
		l.IsUp, l.DownSince, l.feed = false, n.clock(), nil
	}
}

// attach answers a replica that has a part of a history. Only a master with a lease does.
func (n *node) attach(replica *node, have replication.History) *syncAnswer {
	if n.link != nil || !n.decides() {
		return nil
	}
	n.set.HandOver(n.storeClock())
	f := &feed{replica: replica, boot: replica.boot, master: n, reign: n.boot}
	n.feeds = append(n.feeds, f)
	reader, history := n.stream.Resume(have.ID, have.Offset, true)
	if f.reader = reader; reader != nil {
		return &syncAnswer{feed: f, history: history}
	}
	f.reader, _ = n.stream.Follow()
	answer := &syncAnswer{feed: f, history: n.stream.History(), keys: map[string]int64{}, asOf: n.world.now}
	n.engine().Each(0, func(key []byte, tat int64) { answer.keys[string(key)] = tat })
	return answer
}

// changed hands changes over to the stream, and has it sent soon.
func (n *node) changed() {
	n.set.HandOver(n.storeClock())
	if !n.sends {
		n.sends = true
		n.later(streamEvery, func() {
			n.sends = false
			n.pump()
		})
	}
}

// cutReplicas has the replicas ask again.
func (n *node) cutReplicas() {
	for _, f := range n.feeds {
		f.isLost = true
		f.reader.Close()
	}
	n.feeds = nil
}

// pump sends the replicas what they have not had.
func (n *node) pump() {
	now := n.world.now
	for _, f := range n.feeds {
		if !f.streams || f.isLost {
			continue
		}
		var data []byte
		next, ok := f.reader.Next()
		for ; ok && len(next) > 0; next, ok = f.reader.Next() {
			data = append(data, next...)
			f.reader.Pass(len(next))
		}
		if !ok || n.world.cut[[2]*node{n, f.replica}] || n.world.chance(500) {
			f.reader.Close()
			f.isLost = true // which the replica finds out when it looks
			continue
		}
		f.last = max(f.last, now+n.world.latency())
		f.sent = append(f.sent, piece{data, now})
		n.world.after(f.last-now, func() { f.replica.run(f.boot, func() { f.replica.receive(f) }) })
	}
}

// receive applies the next piece that a master has sent.
func (n *node) receive(f *feed) {
	next := f.sent[0]
	f.sent = f.sent[1:]
	if n.link == nil || n.link.feed != f {
		return
	}
	f.bytes.Write(next.data)
	n.engine()
	for f.bytes.Len() > 0 {
		if err := f.in.Receive(); err != nil {
			n.world.fail("%s can't read its master's stream: %v", n, err)
			return
		}
		for {
			words, err := f.in.Next()
			if err != nil {
				n.world.fail("%s can't read its master's stream: %v", n, err)
			}
			if len(words) == 0 || err != nil {
				break
			}
			now := n.storeClock()
			_ = f.applier.Apply(words, persistence.Times{NowNanos: now, FromNanos: now, CallNanos: now})
		}
		n.stream.Relay(f.in.Take(), 0)
	}
	n.asOf = next.asOf
}

func (n *node) heed(e persistence.Event) error {
	if e.Outcome == persistence.Unknown && string(e.Words[0]) != "PING" {
		n.world.fail("%s does not know what its master sends: %q", n, e.Words)
	}
	return nil
}

func (n *node) ping(p *process) {
	for ; ; p.sleep(pingEvery) {
		if n.link == nil {
			n.stream.Ping(n.storeClock())
			n.pump()
		}
	}
}
