package engine

import (
	"bytes"
	"fmt"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/keyspace"
)

// This file tells to which eviction.Group a key belongs.

// classify returns what eviction needs to know of a live key, which is valid until the next call. For a
// settled ticket it returns nil, since that is left to EvictTickets.
func (e *Engine) classify(table int, c *keyspace.Candidate) *eviction.Key {
	k := &e.census.key
	*k = eviction.Key{Group: eviction.Group{Table: uint8(table)}, Level: levelIn(c.Use)}
	if c.Data == nil {
		k.Spent = (c.Deadline - e.now) / nanosPerMilli
	} else {
		k.Spent = c.Deadline - e.now/nanosPerMilli
	}
	if !e.keepsLong { // short keys are one class, though a sliding counter of an hour lives for two
		k.Life = lifeOf(k.Spent)
	}
	if c.Data != nil {
		if count, isCounter := limitstate.RoughCount(c.Data); isCounter {
			k.IsCounts, k.Spent = true, count
		}
	}
	switch limit, shape := limitOf(c.Key); {
	case limit != nil:
		k.Limit = hashOfLimit(limit)
		if period, isWindow := bytes.CutPrefix(shape, []byte("w/")); isWindow && len(period) > 0 {
			k.IsCounts, k.Spent = true, c.Deadline%int64(alignmentOf(period))
		}
	case c.Data == nil && slot.IsTicket(c.Key):
		return nil
	case c.Data == nil:
		// The name does not tell whether this is a window. If it is, it ends with the others, and this is its count.
		k.TieBreaker = c.Deadline % int64(time.Second)
	}
	return k
}

// limitOf returns :policy:limit: and the shape for a policy's counter, :policy:ban for a ban, and otherwise nil.
func limitOf(key []byte) (limit, shape []byte) {
	prefix := policykey.Prefix(key)
	if prefix == nil {
		return nil, nil
	}
	if _, _, shape, isStored := policykey.Split(key[len(prefix):]); isStored {
		return key[len(prefix) : len(key)-len(shape)], shape
	}
	return nil, nil
}

// hashOfLimit is never 0, which stands for a key outside policies.
func hashOfLimit(limit []byte) uint64 { return xxhash.Sum64(limit) | 1 }

func lifeOf(millis int64) eviction.Life {
	switch hour := time.Hour.Milliseconds(); {
	case millis <= hour:
		return eviction.UpToAnHour
	case millis <= 24*hour:
		return eviction.UpToADay
	}
	return eviction.Longer
}

// describeGroup names the group of a key for people, on one line and without the caller.
func (e *Engine) describeGroup(key []byte) string {
	if limit, shape := limitOf(key); limit != nil {
		policy, name, _, _ := policykey.Split(limit)
		if shape == nil {
			return fmt.Sprintf("bans of policy %+.64q", policy)
		}
		return fmt.Sprintf("limit %+.64q of policy %+.64q", name, policy)
	}
	if e.census.result == nil {
		return "keys outside policies"
	}
	if pattern := e.census.result.Pattern(key); pattern != "" {
		return "keys named " + pattern
	}
	return "keys without a common prefix"
}

// alignmentOf returns a length of which the ends of a window are multiples. What its TAT has beyond one is
// its count, whatever the caller's billing day and time zone.
func alignmentOf(period []byte) time.Duration {
	switch {
	case bytes.Count(period, []byte(":")) > 2: // a billing day with seconds, as in month:15T18:30:07
		return time.Second
	case bytes.Count(period, []byte(":")) == 2:
		return time.Minute
	case period[0] > '9': // of the calendar
		return 15 * time.Minute
	case bytes.HasSuffix(period, []byte("ms")):
		return time.Millisecond
	case bytes.HasSuffix(period, []byte("s")):
		return time.Second
	}
	return time.Minute
}
