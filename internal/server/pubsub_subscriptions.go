package server

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/glob"
)

// This file records the subscriptions of all connections, and does so twice. The registry, under a lock, tells a publisher how
// many subscribers its message has and which loops serve them. Each connection also has its own list, which only its loop uses:
// a message that arrives after the connection has unsubscribed is dropped there. So the confirmation of UNSUBSCRIBE is the last
// that a client hears of a channel, however many messages to it are on their way.

// A channelKind says what a subscription's name means.
type channelKind int

const (
	plainChannel channelKind = iota
	channelPattern
	shardChannel // for SSUBSCRIBE: a separate namespace, whose channels follow their slots in a cluster
	channelKinds
)

// subscriptionBytes is how many bytes a subscription uses besides its name: its entries in the connection's map and in the
// registry, which has a separate map for each name.
const subscriptionBytes = 300

// pubsub is the registry of subscriptions.
type pubsub struct {
	lost atomic.Int64 // events that were not published: see package notify

	mu          sync.Mutex
	subscribers [channelKinds]map[string]subscribers // by name; none is empty
}

// subscribers are the connections that have subscribed to a name, identified by their subscriptions.
type subscribers map[*subscriptions]struct{}

// count returns the number of subscribers.
func (s subscribers) count() (n int) {
	for subs := range s {
		if !subs.over.Load() {
			n++
		}
	}
	return n
}

func newPubsub() *pubsub {
	p := &pubsub{}
	for kind := range p.subscribers {
		p.subscribers[kind] = make(map[string]subscribers)
	}
	return p
}

// subscriptions are the names that a connection has subscribed to.
type subscriptions struct {
	conn  *conn
	names [channelKinds]map[string]struct{}
	bytes int         // of memory, including that in the registry
	over  atomic.Bool // the connection has ended all subscriptions; the registry may not know yet
}

// charge adds to the memory that the subscriptions use.
func (s *subscriptions) charge(more int) {
	s.bytes += more
	s.conn.charge(more)
}

func (s *subscriptions) count(kind channelKind) int {
	if s == nil {
		return 0
	}
	return len(s.names[kind])
}

// told returns the number that confirmations show: channels and patterns are counted together, shard channels apart.
func (s *subscriptions) told(kind channelKind) int {
	if kind == shardChannel {
		return s.count(shardChannel)
	}
	return s.count(plainChannel) + s.count(channelPattern)
}

func (s *subscriptions) has(kind channelKind, name string) (found bool) {
	if s != nil {
		_, found = s.names[kind][name]
	}
	return found
}

// sorted returns the names of a kind, sorted.
func (s *subscriptions) sorted(kind channelKind) []string {
	if s == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(s.names[kind]))
}

// subscribe subscribes a connection, unless it already is.
func (p *pubsub) subscribe(c *conn, kind channelKind, name string) {
	if c.subs == nil {
		c.subs = &subscriptions{conn: c}
	}
	if c.subs.names[kind] == nil {
		c.subs.names[kind] = make(map[string]struct{})
	}
	if !c.subs.has(kind, name) {
		c.subs.charge(len(name) + subscriptionBytes)
	}
	c.subs.names[kind][name] = struct{}{}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.subscribers[kind][name] == nil {
		p.subscribers[kind][name] = make(subscribers)
	}
	p.subscribers[kind][name][c.subs] = struct{}{}
}

// unsubscribe ends a subscription, if there is one.
func (p *pubsub) unsubscribe(c *conn, kind channelKind, name string) {
	subs := c.subs
	if !subs.has(kind, name) {
		return
	}
	delete(subs.names[kind], name)
	subs.charge(-len(name) - subscriptionBytes)
	if subs.told(plainChannel)+subs.told(shardChannel) == 0 {
		c.subs = nil
	}
	p.remove(subs, kind, name)
}

// remove removes a subscription from the registry.
func (p *pubsub) remove(subs *subscriptions, kind channelKind, name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.subscribers[kind][name], subs)
	if len(p.subscribers[kind][name]) == 0 {
		delete(p.subscribers[kind], name)
	}
	if len(p.subscribers[kind]) == 0 { // a map never shrinks
		p.subscribers[kind] = make(map[string]subscribers)
	}
}

// channels returns the channels of a kind that have subscribers and match a pattern (nil: all), sorted.
func (p *pubsub) channels(kind channelKind, pattern []byte) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	var names []string
	for name, subscribers := range p.subscribers[kind] {
		if (pattern == nil || glob.Match(pattern, []byte(name))) && subscribers.count() > 0 {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// counts returns how many connections have subscribed to each of the names.
func (p *pubsub) counts(kind channelKind, names [][]byte) []int {
	p.mu.Lock()
	defer p.mu.Unlock()
	counts := make([]int, len(names))
	for i, name := range names {
		counts[i] = p.subscribers[kind][string(name)].count()
	}
	return counts
}

// size returns how many different names of a kind have subscribers.
func (p *pubsub) size(kind channelKind) (names int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, subscribers := range p.subscribers[kind] {
		if subscribers.count() > 0 {
			names++
		}
	}
	return names
}

// registered is size in constant time. For a moment it still counts the names of a connection that
// has just left very many.
func (p *pubsub) registered(kind channelKind) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.subscribers[kind])
}

// any reports whether there are any subscriptions.
func (p *pubsub) any() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.subscribers[:], func(names map[string]subscribers) bool { return len(names) > 0 })
}
