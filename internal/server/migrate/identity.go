package migrate

import (
	"bytes"
	"slices"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/internal/slot"
)

// This file keeps the keys of an identity on one node while their slot moves, since a decision by a
// policy needs all of them. MIGRATE takes them together, whichever it names. So the identity is at the
// source as long as any of its keys is, and at the target otherwise.

// unitOf returns the name under which a key moves: one for its identity, or else its own. A ticket moves
// with its first caller. Two identities that get the same name move together, which does no harm.
func unitOf(key []byte) []byte {
	if owner, ok := policy.OwnerOf(key); ok {
		return append([]byte(policykey.Start), owner[:]...)
	}
	return key
}

// IsHere reports whether this node has a key, or any other of the same identity. The caller must have
// the key's shard.
func (g *Migrator) IsHere(key engine.Key) bool {
	e := g.Shards.EngineOf(key)
	found := e.Live(key)
	if prefix := policykey.Prefix(key.Bytes); prefix != nil && !found { // a counter saves searching the slot
		e.EachSuffix(0, prefix, "", func(suffix string) {
			found = found || e.Live(g.Shards.Key(0, append(slices.Clip(prefix), suffix...)))
		})
	}
	if owner, ok := policy.OwnerOf(key.Bytes); ok && !found {
		g.Shards.EachInSlot(slot.Of(key.Bytes), func(other []byte, _ engine.Value) bool {
			theirs, ok := policy.OwnerOf(other)
			found = ok && theirs == owner
			return !found
		})
	}
	return found
}

// keysOfIdentities returns, by unit, the live keys of those identities that one of the names belongs
// to. The names are of one slot, and the caller must have its shard.
func (g *Migrator) keysOfIdentities(names [][]byte) map[string][][]byte {
	keys := make(map[string][][]byte)
	for _, name := range names {
		if _, ok := policy.OwnerOf(name); ok {
			keys[string(unitOf(name))] = [][]byte{}
		}
	}
	if len(keys) == 0 {
		return nil
	}
	g.Shards.EachInSlot(slot.Of(names[0]), func(key []byte, _ engine.Value) bool {
		if unit := string(unitOf(key)); keys[unit] != nil {
			keys[unit] = append(keys[unit], bytes.Clone(key))
		}
		return true
	})
	return keys
}

// deleteRefusedIdentities deletes at the target what it has accepted of identities of which it has
// refused a key. They stay here, and a copy there would bring back an assignment or a ban that is
// removed before the next MIGRATE. If this fails too, the copies remain, as they do after a timeout.
func (g *Migrator) deleteRefusedIdentities(m *Migration, moving []*movingKey) {
	refused := make(map[string]bool)
	for _, each := range moving {
		if each.refused {
			refused[string(unitOf([]byte(each.name)))] = true
		}
	}
	var copies []*movingKey
	for _, each := range moving {
		if each.arrived && refused[string(unitOf([]byte(each.name)))] {
			copies = append(copies, &movingKey{name: each.name, deleted: true})
		}
	}
	if len(copies) > 0 {
		_ = g.sendKeys(m, copies, false) // MIGRATE reports the refusal
	}
}
