package notify

import (
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/shard"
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

// Wants reports whether Notify would publish events of a class.
func (n *Notifier) Wants(class byte) bool { return wants(n.Config(), class) }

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

// ShardEvents are the hooks on the engine of one shard. Whoever uses the shard runs them. The zero
// value has none.
type ShardEvents struct {
	notifier *Notifier
	engine   *engine.Engine
	evicted  uint64     // by the engine's count, up to the last change
	pending  []refusals // the oldest first, so that no database starves another
	tat      int64      // of the limit on telling them
}

// HookEvents puts the hooks on a shard that the configuration asks for, in place of others. The caller has the shard, and
// passes the same h for it each time.
func (n *Notifier) HookEvents(of *shard.Shard, h *ShardEvents) {
	e, c := of.Engine(), n.Config()
	e.Detach(h)
	h.notifier, h.engine, h.evicted = n, e, e.Stats().Evicted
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
	} else {
		h.pending = nil
	}
}

// Set tells of a key that was not there before.
func (h *ShardEvents) Set(db int, _ uint64, key []byte, _ int64) {
	if h.engine.HasAdded() {
		h.notifier.Notify(EventNew, "new", db, key)
	}
}

// SetString is Set for any other value.
func (h *ShardEvents) SetString(db int, hash uint64, key, _ []byte, _ int64) { h.Set(db, hash, key, 0) }

// Delete tells of a key that was evicted.
func (h *ShardEvents) Delete(db int, _ uint64, key []byte) {
	if evicted := h.engine.Stats().Evicted; evicted != h.evicted {
		h.evicted = evicted
		h.notifier.Notify(EventEvicted, "evicted", db, key)
	}
}

// Flush has no event, as in Redis.
func (h *ShardEvents) Flush(int) {}

// Swap has none either.
func (h *ShardEvents) Swap(int, int) {}
