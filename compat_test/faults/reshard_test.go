//go:build linux

package faulttest

import (
	"cmp"
	"errors"
)

// owner returns the shard that has a slot by this node's map, or -1.
func (n *node) owner(slot int) int {
	for _, r := range n.do("CLUSTER SLOTS").Elements {
		first, _ := r.Elements[0].Integer()
		last, _ := r.Elements[1].Integer()
		for _, master := range n.c.nodes {
			if int(first) <= slot && slot <= int(last) && master.id == r.Elements[2].Elements[2].Text {
				return master.shard
			}
		}
	}
	return -1
}

// beginImport starts a job that moves a slot to a shard. finish waits for the slot to arrive, and
// starts the job again if a fault has ended it.
func (c *cluster) beginImport(slot, to int) (finish func()) {
	c.step("shard %d imports slot %d", to, slot)
	try := func() error {
		target := c.master(to)
		if target.owner(slot) == to {
			return nil
		}
		_, err := target.try("CLUSTER MIGRATION IMPORT %d %d", slot, slot)
		return cmp.Or(err, errors.New("the job has just started"))
	}
	_ = try() // finish reports an error that lasts
	return func() { eventually(c.t, "the import", try) }
}

// beginMigrate opens a slot and moves one of its keys to a shard, as redis-cli does. finish moves
// the others and closes the slot.
func (c *cluster) beginMigrate(slot, to int) (finish func()) {
	from := c.master(to).owner(slot)
	c.step("shard %d migrates slot %d to shard %d", from, slot, to)
	migrate := func(source, target *node, count int) error {
		for _, key := range source.do("CLUSTER GETKEYSINSLOT %d %d", slot, count).Elements {
			if _, err := source.try("MIGRATE %s %d %s 0 5000 AUTH2 migrate-%v %s",
				target.ip, c.network.port, key.Text, source, password); err != nil {
				return err
			}
		}
		return nil
	}
	eventually(c.t, "the first key to move", func() error {
		source, target := c.master(from), c.master(to)
		if _, err := target.try("CLUSTER SETSLOT %d IMPORTING %s", slot, source.id); err != nil {
			return err
		}
		if _, err := source.try("CLUSTER SETSLOT %d MIGRATING %s", slot, target.id); err != nil {
			return err
		}
		return migrate(source, target, 1)
	})
	return func() {
		c.step("finish migrating slot %d", slot)
		eventually(c.t, "the other keys to move", func() error {
			source, target := c.master(from), c.master(to)
			if err := migrate(source, target, 100); err != nil {
				return err
			}
			_, err := target.try("CLUSTER SETSLOT %d NODE %s", slot, target.id)
			return err
		})
	}
}
