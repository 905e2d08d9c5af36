package server

import (
	"slices"

	"github.com/cellserver/cellserver/internal/glob"
	"github.com/cellserver/cellserver/resp"
)

// This file delivers what clients publish.
//
// A message travels to the subscribers of each loop, including the publisher's own, in one envelope per loop. It is posted
// while the registry is locked, so all subscribers receive all messages in the same order.

// A message is what a client has published.
type message struct {
	channel, payload []byte
}

// A target is one subscription that a message goes to. A connection with several matching subscriptions gets the message
// several times.
type target struct {
	conn *conn
	kind channelKind
	name string // the channel, or the pattern that it matches
}

// A delivery brings a message to the subscribers of one loop.
type delivery struct {
	envelope
	message *message
	targets []target
	bytes   int64 // its estimated size: see loop.undelivered
}

// targetBytes is what a target takes up in memory.
const targetBytes = 40

// eachTarget calls visit for the subscriptions that a message on the channel goes to. The caller holds mu.
func (p *pubsub) eachTarget(kind channelKind, channel []byte, visit func(target)) {
	visitAll := func(kind channelKind, name string, subscribers subscribers) {
		for subs := range subscribers {
			if !subs.over.Load() {
				visit(target{subs.conn, kind, name})
			}
		}
	}
	visitAll(kind, string(channel), p.subscribers[kind][string(channel)])
	if kind == plainChannel {
		for pattern, subscribers := range p.subscribers[channelPattern] {
			if glob.Match([]byte(pattern), channel) {
				visitAll(channelPattern, pattern, subscribers)
			}
		}
	}
}

// receivers returns what publish would, and sends nothing.
func (p *pubsub) receivers(kind channelKind, channel []byte) (count int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.eachTarget(kind, channel, func(target) { count++ })
	return count
}

// publish sends a message to all its subscribers, and returns how many subscriptions it goes to.
func (s *Server) publish(kind channelKind, channel, payload []byte) (receivers int) {
	p := s.pubsub
	p.mu.Lock()
	defer p.mu.Unlock()
	deliveries := make([]*delivery, len(s.loops))
	m := new(message)
	p.eachTarget(kind, channel, func(t target) {
		receivers++
		d := deliveries[t.conn.loop.index]
		if d == nil {
			d = &delivery{message: m}
			d.Deliver = d.arrive
			deliveries[t.conn.loop.index] = d
		}
		d.targets = append(d.targets, t)
	})
	if receivers == 0 {
		return 0
	}
	m.channel, m.payload = slices.Clone(channel), slices.Clone(payload)
	for index, d := range deliveries {
		if d != nil {
			d.bytes = int64(len(channel) + len(payload) + targetBytes*len(d.targets))
			s.loops[index].undelivered.Add(d.bytes)
			s.loops[index].post(&d.envelope)
		}
	}
	return receivers
}

// arrive delivers the message on the subscribers' loop.
func (d *delivery) arrive(l *loop) {
	l.undelivered.Add(-d.bytes)
	var last target
	var encoded [2][]byte // for the last target's name, by version of RESP: most targets need the same as the one before
	for _, t := range d.targets {
		c := t.conn
		if !c.subs.has(t.kind, t.name) {
			continue
		}
		if t.kind != last.kind || t.name != last.name {
			encoded = [2][]byte{}
		}
		last = t
		version := c.version - 2
		if encoded[version] == nil {
			encoded[version] = d.message.encode(t, c.version)
		}
		c.push(encoded[version])
	}
}

// encode returns the message as the subscriber receives it.
func (m *message) encode(t target, version int) []byte {
	w := resp.Writer{Version: version}
	switch t.kind {
	case channelPattern:
		w.Push(4)
		w.BulkString("pmessage")
		w.BulkString(t.name)
	case shardChannel:
		w.Push(3)
		w.BulkString("smessage")
	default:
		w.Push(3)
		w.BulkString("message")
	}
	w.Bulk(m.channel)
	w.Bulk(m.payload)
	return w.Buf
}

// maxUndelivered is how many bytes of messages may be on their way to a loop before publishers have to wait: a loop that has to
// write a message a thousand times is slower than the loop that publishes it.
const maxUndelivered = 16 << 20

// congested reports whether publishing has to wait, because many messages are on their way, or large ones. A single message is
// never refused, however large.
func (s *Server) congested() bool {
	return slices.ContainsFunc(s.loops, func(l *loop) bool { return l.undelivered.Load() > maxUndelivered })
}

// confirm writes one confirmation: what was done, the name (nil if there was none) and the number of subscriptions left.
func confirm(w *resp.Writer, verb string, name []byte, count int) {
	w.Push(3)
	w.BulkString(verb)
	if name == nil {
		w.Null()
	} else {
		w.Bulk(name)
	}
	w.Int(int64(count))
}

// offer publishes a message, unless that would have to wait.
func (s *Server) offer(channel, payload string) {
	if s.congested() {
		s.pubsub.lost.Add(1)
		return
	}
	s.publish(plainChannel, []byte(channel), []byte(payload))
}

// hookEvents puts the hooks for events on a shard. The caller has the shard.
func (s *Server) hookEvents(index int) {
	p := s.partitions[index]
	s.events.HookEvents(p.Shard, &p.Events)
	s.refusalLog.Hook(index, p.Engine())
}

func (s *Server) keepLoggingRefusals() {
	s.refusalLog.Run(s.stopped, func(take func(shard int)) error { return s.onEachShard(func(l *loop) { take(l.index) }) })
}
