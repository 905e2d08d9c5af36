package policycmd

import (
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
)

// debts has the buckets that charges have overdrawn since an edit of the file lowered their burst. Any other debt of such a
// bucket is from before the edit, and is cut. The keys do not tell the two apart.
type debts struct {
	since map[uint64]int64 // by the key's hash: the time of the edit
	until int64            // when the last of those edits ceases to matter, in Unix ns
}

// maxDebts keeps a shard's debts within a few megabytes. Beyond that, none is cut.
const maxDebts = 1 << 17

func (d *debts) mayCut(key *engine.Key, cut policy.Cut, now int64) bool {
	d.expire(now)
	return d.since[key.Hash] != cut.At && len(d.since) < maxDebts
}

// note records the buckets that a charge or a settlement has left without a token.
func (d *debts) note(c *Check) {
	now := c.engine.Now()
	d.expire(now)
	for i := 0; c.hasCut && i < len(c.limits); i++ {
		if cut := c.limits[i].Cut; cut.Until > now && c.decisions[i].Limited && len(d.since) < maxDebts {
			if d.since == nil {
				d.since = map[uint64]int64{}
			}
			d.since[c.requests[i].Key.Hash], d.until = cut.At, max(d.until, cut.Until)
		}
	}
}

func (d *debts) expire(now int64) {
	if d.since != nil && d.until <= now {
		d.since = nil
	}
}
