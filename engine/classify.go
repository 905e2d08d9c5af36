package engine

import (
	"bytes"
	"fmt"
	"math/bits"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/limitstate"
	"github.com/cellserver/cellserver/internal/policykey"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/keyspace"
)

// This file tells to which eviction.Group a key belongs.

// The classes of keys. Outside policies, the eviction.Life is added, since names need not tell limits apart.
const (
	byExpiry = iota << 2
	byCount
	settledTicket // is in no census, and left to EvictTickets
	// A client's counter may count up or down, so its value says nothing of what it has spent. But the names
	// of a flood all have about the same, so each value is a class from here on, and larger ones by their size.
	firstValue
	exactValues = 15
)

// classify returns what eviction needs to know of a live key. That is valid until the next call.
func (e *Engine) classify(table int, c *keyspace.Candidate) *eviction.Key {
	k := &e.census.key
	k.Group, k.Level, k.Spent = eviction.Group{Table: uint16(table), Class: byExpiry}, levelIn(c.Use), c.Deadline-e.now
	if c.Data == nil {
		k.Life = lifeOf(k.Spent / nanosPerMilli)
	} else {
		k.Spent = c.Deadline - e.now/nanosPerMilli
		k.Life = lifeOf(k.Spent)
		switch count, isCounter := limitstate.RoughCount(c.Data); {
		case isCounter && '0' <= c.Data[0] && c.Data[0] <= '9':
			k.Class = firstValue + uint16(int(min(count, exactValues))+bits.Len64(uint64(count/(exactValues+1))))<<2
		case isCounter:
			k.Class, k.Spent = byCount, count
		}
	}
	limit, shape := limitOf(c.Key)
	if limit == nil {
		k.Class += uint16(k.Life)
		if c.Data == nil && slot.IsTicket(c.Key) {
			k.Class = settledTicket
		}
		return k
	}
	k.Limit = uint32(xxhash.Sum64(limit)) | 1
	if period, isWindow := bytes.CutPrefix(shape, []byte("w/")); isWindow && len(period) > 0 {
		k.Class, k.Spent = byCount, c.Deadline%int64(alignmentOf(period))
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
	case period[0] > '9': // of the calendar
		return 15 * time.Minute
	case bytes.HasSuffix(period, []byte("ms")):
		return time.Millisecond
	case bytes.HasSuffix(period, []byte("s")):
		return time.Second
	}
	return time.Minute
}
