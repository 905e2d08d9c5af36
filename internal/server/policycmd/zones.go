package policycmd

import (
	"bytes"
	"slices"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/internal/rule/calendar"
)

// This file keeps a caller's usage when a limit gets another name for the same time zone. Keys have the
// name as it was written, and earlier releases must find them, so none is renamed. Instead, a limit whose
// own key has no usage counts in the key of another name that has, until the period ends.

// zoneNames has the names of the time zones that a shard's counters have had.
type zoneNames struct {
	byID    map[uint32][]string // sorted, so that all nodes choose the same key
	seen    map[string]bool
	aliases map[string]uint32 // the ID of each zone that has several names
}

func (z *zoneNames) add(name string) {
	if z.seen[name] {
		return
	}
	zone, err := calendar.Zone(name)
	if err != nil {
		return // no limit on this node can have it
	}
	id := calendar.ZoneID(zone)
	if z.byID == nil {
		z.byID, z.seen, z.aliases = map[uint32][]string{}, map[string]bool{}, map[string]uint32{}
	}
	at, _ := slices.BinarySearch(z.byID[id], name)
	z.byID[id], z.seen[name] = slices.Insert(z.byID[id], at, name), true
	if names := z.byID[id]; len(names) > 1 {
		for _, name := range names {
			z.aliases[name] = id
		}
	}
}

// hasAliases reports whether the engine's suffixes have had two names for any zone.
func (w *worker) hasAliases(e *engine.Engine) bool {
	for _, name := range e.Suffixes().TakeNewZones() {
		w.zones.add(name)
	}
	return len(w.zones.aliases) > 0
}

// followAliases gives each limit of a call the key that has its usage. The engine must know their
// suffixes. It belongs right before the decision, since an earlier call of a batch can create that key.
func (s *Service) followAliases(w *worker, c *Check) {
	for i := range c.requests {
		if r := &c.requests[i]; r.Limit.Calendar != nil && c.rule == nil {
			c.keyBytes = s.followAlias(w, &r.Key, r.Limit.Calendar, c.keyBytes)
		}
	}
}

// followAlias replaces the key of a policy's calendar window if only another name of its zone has usage.
// It then appends the new key's bytes to buffer, which it returns.
func (s *Service) followAlias(w *worker, key *engine.Key, period *gcra.Calendar, buffer []byte) []byte {
	e, own := w.shard.Engine(), period.Zone.String()
	id, isAlias := w.zones.aliases[own]
	if !isAlias || hasUsage(e, key, period) {
		return buffer
	}
	start := len(buffer)
	for _, name := range w.zones.byID[id] {
		if name == own {
			continue
		}
		buffer = policykey.AppendInZone(buffer[:start], key.Bytes, own, name)
		other := engine.Key{DB: key.DB, Hash: s.shards.HashBeside(key.Hash, buffer[start:]), Bytes: buffer[start:]}
		if hasUsage(e, &other, period) {
			*key = other
			return buffer
		}
	}
	return buffer[:start]
}

// counterKey returns the key in which an identity's limit counts, outside a decision.
func (s *Service) counterKey(w *worker, prefix *engine.Key, suffix string, period *gcra.Calendar) engine.Key {
	e, key := w.shard.Engine(), s.shards.Key(prefix.DB, append(slices.Clip(prefix.Bytes), suffix...))
	if period == nil {
		return key
	}
	if w.zones.add(period.Zone.String()); w.hasAliases(e) {
		s.followAlias(w, &key, period, nil)
	}
	return key
}

// countsUnder reports whether a stored key with that suffix is the one in which an identity's limit counts.
func (s *Service) countsUnder(w *worker, prefix *engine.Key, l *policy.Limit, suffix []byte) bool {
	return l.KeySuffix == string(suffix) ||
		bytes.Equal(s.counterKey(w, prefix, l.KeySuffix, l.Rule.Calendar).Bytes[len(prefix.Bytes):], suffix)
}

// hasUsage reports whether a window's key holds anything but the count of an earlier period, which
// outlives that period by a nanosecond for each token.
func hasUsage(e *engine.Engine, key *engine.Key, period *gcra.Calendar) bool {
	v, isLive := e.PeekValue(*key)
	return isLive && (!v.IsTAT() || v.TATNanos > period.End(e.Now()))
}
