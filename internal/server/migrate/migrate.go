package migrate

import (
	"bytes"

	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/slot"
)

// This file moves keys of an open slot to another node, for MIGRATE.
//
// The loop of their shard marks the keys as on their way and encodes them; a goroutine sends them and waits for the answers; the loop deletes
// those that the other has, and lifts the marks. So at every moment one of the two decides on a key: this node while it has it, then the
// other. If the other does not answer, it may have a copy, but nobody asks it for a key that is still here, and a later copy replaces that.

// migrate moves a batch of the named keys, and returns how many it has found and the names left.
func (g *Migrator) migrate(m *Migration, names [][]byte) (found int, rest [][]byte, err error) {
	index := g.Shards.OfSlot(slot.Of(m.keys[0]))
	var moving []*movingKey
	if closed := g.OnShard(index, func(of *shard.Shard, now int64) { moving, rest = g.depart(of, now, m, names) }); closed != nil {
		return 0, nil, closed
	}
	if len(moving) == 0 {
		return 0, rest, nil
	}
	if err = g.sendKeys(m, moving, true); err != nil {
		g.deleteRefusedIdentities(m, moving)
	}
	if closed := g.OnShard(index, func(of *shard.Shard, now int64) { err = g.settle(of, now, m, moving, err) }); closed != nil {
		return 0, nil, closed
	}
	return len(moving), rest, err
}

// depart marks those keys that are here, up to batchBytes. Another MIGRATE may have sent some of them already: those are left to that.
func (g *Migrator) depart(of *shard.Shard, now int64, m *Migration, names [][]byte) (moving []*movingKey, rest [][]byte) {
	view, number := g.View(), slot.Of(m.keys[0])
	m.move, _ = view.Leaves(number)
	m.peer = m.move.To
	if owner := view.Owner(number); owner != nil && owner != view.Self {
		m.peer = owner.ID
	}
	of.Engine().Advance(now)
	bytes, identities := 0, g.keysOfIdentities(names)
	for i, each := range names {
		if bytes >= batchBytes {
			return moving, names[i:]
		}
		if isMoving, _ := g.transit.has([][]byte{each}, now); isMoving {
			continue
		}
		together := names[i : i+1]
		if keys := identities[string(unitOf(each))]; keys != nil {
			together = keys
		}
		for _, key := range together {
			if v, live := of.Engine().Value(g.Shards.Key(0, key)); live {
				g.transit.begin(key, now)
				moving = append(moving, &movingKey{name: string(key), value: v.Clone()})
				bytes += len(v.Bytes)
			}
		}
	}
	return moving, nil
}

// settle deletes the keys that have arrived, and lets commands on all go on. Keys stay if nobody will look for them where they have arrived,
// because the slot has stopped moving or moves elsewhere, and if only this node's master may delete them. And a key stays that has changed:
// this node was a replica in between, and the copy lacks what its master has decided.
func (g *Migrator) settle(of *shard.Shard, now int64, m *Migration, moving []*movingKey, sent error) error {
	e := of.Engine()
	move, leaves := g.View().Leaves(slot.Of(m.keys[0]))
	goesOn, stay := leaves && move == m.move, false
	kept := make(map[string]bool) // by unit: an identity keeps all its keys if it keeps one
	for _, each := range moving {
		v, live := e.Value(g.Shards.Key(0, []byte(each.name)))
		stays := !goesOn || live && !isSame(v, each.value)
		if stay = stay || stays; stays || !each.arrived || m.copies {
			kept[string(unitOf([]byte(each.name)))] = true
		}
	}
	for _, each := range moving {
		if key := g.Shards.Key(0, []byte(each.name)); !kept[string(unitOf(key.Bytes))] {
			if e.Delete(key); bytes.HasPrefix(key.Bytes, []byte(policykey.Start)) {
				of.AtOnce() // a replica that takes over must have all keys of an identity or none
			}
		}
		g.transit.end(each.name)
	}
	of.HandOver(now)
	if err := g.CommitAOF(); err != nil { // before calls are redirected: a restart must not restore the keys
		return err
	}
	if sent == nil && stay {
		return argv.ReplyError("ERR The slot has not gone on moving all the time: keys stay here")
	}
	return sent
}
