package notify

import (
	"slices"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/gcra"
)

// This file publishes refused calls on the channel __cell@DB__:denied, as "COUNT KEY": the call is the last
// of so many that were refused in its shard and database since the message before.

// deniedLimit is how many messages each shard sends: enough to see who is refused, and no load, whatever the attack.
var deniedLimit = gcra.Limit{MaxBurst: 99, Count: 100, Period: 1}

// refusals are the calls in one database that no message has counted yet.
type refusals struct {
	db, count int
	lastKey   []byte
}

func (h *ShardEvents) refused(db int, key []byte) {
	i := slices.IndexFunc(h.pending, func(r refusals) bool { return r.db == db })
	if i < 0 {
		i = len(h.pending)
		h.pending = append(h.pending, refusals{db: db})
	}
	r := &h.pending[i]
	r.count++
	r.lastKey = append(r.lastKey[:0], key...)
	h.PublishRefusals(h.engine.Now())
}

// PublishRefusals sends the messages that deniedLimit has held back, as far as it allows now. The shard's
// periodic work calls it, since no further refusal may come. The caller has the shard.
func (h *ShardEvents) PublishRefusals(nowNanos int64) {
	for len(h.pending) > 0 {
		h.tat = min(h.tat, nowNanos+int64(2*time.Second)) // a node's clock can be set back
		var decision gcra.Decision
		if err := gcra.Decide(h.tat, nowNanos, &deniedLimit, 1, &decision); err != nil {
			panic("server: the limit on messages is none: " + err.Error())
		}
		if decision.Limited {
			return
		}
		h.tat = decision.TAT
		r := h.pending[0]
		h.pending = slices.Delete(h.pending, 0, 1)
		shown := ShownKey(string(r.lastKey), h.notifier.Config().TopKeysPrivacy)
		h.notifier.Offer("__cell@"+strconv.Itoa(r.db)+"__:denied", strconv.Itoa(r.count)+" "+shown)
	}
}
