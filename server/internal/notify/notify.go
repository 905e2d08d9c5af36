package notify

import (
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/config"
	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/shard"
)

// The classes of events, by their letters in notify-keyspace-events.
const (
	EventOfKeys    = 'g'
	EventOfStrings = '$'
	EventExpired   = 'x'
	EventEvicted   = 'e'
	EventNew       = 'n'
)

// A Notifier publishes the events of one server. Any goroutine may use it.
type Notifier struct {
	Config func() *config.Config
	// Offer publishes a message, or drops it. It must not wait: the caller has a shard.
	Offer func(channel, payload string)
}

// wants reports whether the configuration asks for a class of events. "A" stands for all but those of new keys.
func wants(c *config.Config, class byte) bool {
	on := c.NotifyKeyspaceEvents
	return on != "" && (strings.IndexByte(on, class) >= 0 || class != EventNew && on[0] == 'A')
}

// Notify publishes an event of a key, if the configuration asks for it.
func (n *Notifier) Notify(class byte, event string, db int, key []byte) {
	c := n.Config()
	if !wants(c, class) {
		return
	}
	number := strconv.Itoa(db)
	if strings.Contains(c.NotifyKeyspaceEvents, "K") {
		n.Offer("__keyspace@"+number+"__:"+string(key), event)
	}
	if strings.Contains(c.NotifyKeyspaceEvents, "E") {
		n.Offer("__keyevent@"+number+"__:"+event, string(key))
	}
}

// shardEvents are the hooks on the engine of one shard. Whoever uses the shard runs them.
type shardEvents struct {
	notifier *Notifier
	engine   *engine.Engine
	evicted  uint64 // by the engine's count, up to the last change
	denied   int    // refused calls since the last one that was told
	tat      int64  // of the limit on telling them
}

// HookEvents puts the hooks on a shard that the configuration asks for, in place of others. The caller has the shard, and
// passes the result to the next call as old.
func (n *Notifier) HookEvents(of *shard.Shard, old engine.Effects) engine.Effects {
	e, c := of.Engine(), n.Config()
	if old != nil {
		e.Detach(old)
	}
	h := &shardEvents{notifier: n, engine: e, evicted: e.Stats().Evicted}
	if wants(c, EventNew) || wants(c, EventEvicted) {
		e.Attach(h)
	}
	of.TellExpired(nil)
	if wants(c, EventExpired) {
		of.TellExpired(func(db int, key []byte) { n.Notify(EventExpired, "expired", db, key) })
	}
	e.TellRefused(nil)
	if c.NotifyDenied != "no" {
		e.TellRefused(h.refused)
	}
	return h
}

// Set tells of a key that was not there before.
func (h *shardEvents) Set(db int, _ uint64, key []byte, _ int64) {
	if h.engine.HasAdded() {
		h.notifier.Notify(EventNew, "new", db, key)
	}
}

// SetString is Set for any other value.
func (h *shardEvents) SetString(db int, hash uint64, key, _ []byte, _ int64) { h.Set(db, hash, key, 0) }

// Delete tells of a key that was evicted.
func (h *shardEvents) Delete(db int, _ uint64, key []byte) {
	if evicted := h.engine.Stats().Evicted; evicted != h.evicted {
		h.evicted = evicted
		h.notifier.Notify(EventEvicted, "evicted", db, key)
	}
}

// Flush and Swap have no events, as in Redis.
func (h *shardEvents) Flush(int)     {}
func (h *shardEvents) Swap(int, int) {}

// deniedLimit is how many refused calls each shard tells: enough to see who they are, and no load, whatever the attack.
var deniedLimit = gcra.Limit{MaxBurst: 99, Count: 100, Period: 1}

// refused tells of a refused call on the channel __cell@DB__:denied, as "COUNT KEY": the call is the last of so many that were refused on
// its shard since the message before.
func (h *shardEvents) refused(db int, key []byte) {
	h.denied++
	var decision gcra.Decision
	if err := gcra.Decide(h.tat, h.engine.Now(), &deniedLimit, 1, &decision); err != nil {
		panic("server: the limit on messages is none: " + err.Error())
	}
	if decision.Limited {
		return
	}
	h.tat = decision.TAT
	shown := ShownKey(string(key), h.notifier.Config().TopKeysPrivacy)
	h.notifier.Offer("__cell@"+strconv.Itoa(db)+"__:denied", strconv.Itoa(h.denied)+" "+shown)
	h.denied = 0
}
