package migrate

import (
	"bytes"

	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/internal/policykey"
	"github.com/cellserver/cellserver/internal/slot"
)

// This file keeps the keys of an identity on one node while their slot moves, since a decision by a
// policy needs all of them. MIGRATE takes them together, whichever it names. So the identity is at the
// source as long as any of its keys is, and at the target otherwise.

// unitOf returns the name under which a key moves: its identity's prefix, or else its own.
func unitOf(key []byte) []byte {
	if prefix := policykey.Prefix(key); prefix != nil {
		return prefix
	}
	return key
}

// IsHere reports whether this node has a key, or any other of the same identity. The caller must have
// the key's shard.
func (g *Migrator) IsHere(key engine.Key) bool {
	found := g.Shards.EngineOf(key).Live(key)
	if prefix := policykey.Prefix(key.Bytes); prefix != nil && !found {
		g.Shards.EachValueInSlot(slot.Of(prefix), func(other []byte, _ engine.Value) bool {
			found = bytes.Equal(policykey.Prefix(other), prefix)
			return !found
		})
	}
	return found
}

// keysOfIdentities returns, by prefix, the live keys of those identities that one of the names belongs
// to. The names are of one slot, and the caller must have its shard.
func (g *Migrator) keysOfIdentities(names [][]byte) map[string][][]byte {
	keys := make(map[string][][]byte)
	for _, name := range names {
		if prefix := policykey.Prefix(name); prefix != nil {
			keys[string(prefix)] = [][]byte{}
		}
	}
	if len(keys) == 0 {
		return nil
	}
	g.Shards.EachValueInSlot(slot.Of(names[0]), func(key []byte, _ engine.Value) bool {
		if prefix := policykey.Prefix(key); keys[string(prefix)] != nil {
			keys[string(prefix)] = append(keys[string(prefix)], bytes.Clone(key))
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
