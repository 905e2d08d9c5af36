package consensus

import (
	"context"
	"fmt"

	"github.com/cellserver/cellserver/cluster"
)

// This file gives a slot to another node without losing what the old owner knows.
//
// The slot moves first, if it does not, and goes on moving if it can't be given yet: then no key is born at the old owner. When that has no
// keys of the slot, nobody has anything left to decide there, so it does not matter that the nodes learn of the new owner at different times.

// Give makes a node the owner of a slot.
func (m *Member) Give(slot int, to string) error {
	ctx, cancel := context.WithTimeout(m.ctx, patience)
	defer cancel()
	if err := m.catchUp(ctx); err != nil {
		return err
	}
	current, _ := m.Map()
	owner, next := current.Owner(slot), current.Node(to)
	slots := []cluster.Range{{First: slot, Last: slot}}
	move, isOpen := current.Move(slot)
	switch {
	case next == nil || !next.IsMaster() || owner == nil || owner.Failed:
		return m.Change(&cluster.Change{Action: cluster.Give, Node: to, Slots: slots})
	case owner == next && !isOpen:
		return nil
	case owner != next:
		if !isOpen || !move.Migrating || move.To != to {
			if err := m.empty(ctx, owner, slot); isMoveRefused(err) { // before the move begins in its name
				return err
			}
			if err := m.Change(&cluster.Change{Action: cluster.Migrate, By: owner.ID, Node: to, Slots: slots}); err != nil {
				return err
			}
		}
		if err := m.empty(ctx, owner, slot); err != nil {
			return err
		}
	}
	return m.Change(&cluster.Change{Action: cluster.Give, Node: to, Slots: slots, Yielded: true, AsOf: current.Index})
}

// catchUp returns when this member knows everything that the leader knows now: others may have been told the same a moment ago.
func (m *Member) catchUp(ctx context.Context) error {
	g := m.group.Load()
	if g == nil || g.leader() == g.self {
		return nil
	}
	to := m.find(g.leader())
	if to == nil {
		return errNoLeader
	}
	a, err := m.ask(ctx, to, &request{Hello: true})
	if err != nil {
		return errNoLeader
	}
	if g.machine.reach(ctx, a.Index) != nil {
		return errNoLeader
	}
	return nil
}

// empty returns an error unless the owner of a slot that moves has no keys of it.
func (m *Member) empty(ctx context.Context, owner *cluster.Node, slot int) error {
	latest, self := m.Map()
	v := &vacancy{Slot: slot, Index: latest.Index}
	if owner.ID == self {
		return m.vacate(ctx, v)
	}
	a, err := m.ask(ctx, owner, &request{Vacate: v})
	if err != nil {
		return fmt.Errorf("ERR The owner of slot %d does not say whether it has keys of it: %w", slot, err)
	}
	return a.err()
}

// vacate answers that question.
func (m *Member) vacate(ctx context.Context, v *vacancy) error {
	if g := m.group.Load(); g != nil {
		if err := g.machine.reach(ctx, v.Index); err != nil {
			return fmt.Errorf("ERR The owner of slot %d does not hear from the cluster's leader", v.Slot)
		}
	}
	if !m.MayDecide() { // it may have lost the keys that its replica has, and hear from the leader that the replica takes over
		return fmt.Errorf("ERR The owner of slot %d may not decide now, so it can't say whether it has keys of it", v.Slot)
	}
	if err := m.checkMove(); err != nil {
		return err
	}
	if !m.options.Vacates(v.Slot) {
		return fmt.Errorf("ERR Can't assign hashslot %d to a different node while I still hold keys for this hash slot.", v.Slot)
	}
	return nil
}
