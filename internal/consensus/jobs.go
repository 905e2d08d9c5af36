package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cellserver/cellserver/cluster"
)

// This file does the jobs whose slots this node has. Package cluster says why no call is ever decided by two nodes or forgotten.

const (
	// batchTime is how long calls on a batch of slots should wait for it to be moved.
	batchTime = 20 * time.Millisecond
	// maxBatchSlots is how many a batch may have, however few keys these have. Each batch takes two entries of the log.
	maxBatchSlots = 64
	// jobAgain is how long a source waits after a failure before it tries again.
	jobAgain = 200 * time.Millisecond
	// cargoPatience is how long a target may take for a cargo: calls on its slots wait.
	cargoPatience = time.Second
	// handPatience is how long a leader may take to hand over a batch before the source asks again: calls on its slots wait.
	handPatience = time.Second
	// hopeless is how many node-timeouts of failures end a job. A leader finds out much sooner if a
	// node is gone, but each new leader starts afresh, and so does this count.
	hopeless = 4
)

// An attempt is a job as it goes to one target under one Raft leader.
type attempt struct {
	job, target string
	term        uint64
}

// keepMoving works on this node's jobs until the group ends.
func (m *Member) keepMoving(g *group) {
	var failure error
	var failing time.Duration // since when
	var last attempt          // the one that has failed since then
	slots := 1                // in the next batch
	for g.ctx.Err() == nil {
		if g.machine.await(g.ctx, func() bool { return g.machine.state.NextJob(g.self) != nil }) != nil {
			return
		}
		current, _ := m.Map()
		job := current.NextJob(g.self)
		if job == nil || !m.MayDecide() { // it is only beginning to learn the map, or may have lost keys that its replica has
			g.wait(jobAgain)
			continue
		}
		began := bootTime()
		var held holdTime
		if held, failure = m.moveBatch(g, job, current.NextBatch(job, slots), failure); failure == nil {
			failing, slots = 0, nextBatchSlots(slots, held)
			g.wait(bootTime() - began) // as long as it took: so callers notice half as much
			continue
		}
		if now := (attempt{job.ID, job.To, g.raft.CurrentTerm()}); failing == 0 || now != last {
			failing, last = bootTime(), now
		}
		if errors.Is(failure, ErrStringsRefused) || isMoveRefused(failure) || bootTime()-failing > hopeless*m.options.NodeTimeout() {
			end := &cluster.Change{Action: cluster.End, Job: job.ID, State: cluster.Failed, Why: failure.Error()}
			if m.Change(end) == nil {
				failure, failing = nil, 0
			}
		}
		g.wait(jobAgain)
	}
}

// A holdTime is how long calls on a batch waited for its keys to be sent, and then for Raft.
type holdTime struct{ transfer, commit time.Duration }

// nextBatchSlots returns how many slots to move at once, after calls on so many were held that long.
// A smaller batch does not commit sooner, so a slow commit counts only in part.
func nextBatchSlots(slots int, last holdTime) int {
	switch held := last.transfer + min(last.commit, batchTime/4); {
	case held > batchTime:
		return max(1, slots/2)
	case held < batchTime/2:
		return min(2*slots, maxBatchSlots)
	}
	return slots
}

// wait returns after a while, or when the group ends.
func (g *group) wait(while time.Duration) {
	select {
	case <-time.After(while):
	case <-g.ctx.Done():
	}
}

// moveBatch moves a batch of slots to a job's target, and returns how long calls on them were held. Until the source hands them over, it can go
// on as if nothing had been.
func (m *Member) moveBatch(g *group, job *cluster.Job, batch []cluster.Range, before error) (held holdTime, err error) {
	open := &cluster.Change{Action: cluster.Open, By: g.self, Job: job.ID, Slots: batch}
	if before != nil {
		open.Why = before.Error()
	}
	if err := m.Change(open); err != nil {
		return held, err
	}
	current, _ := m.Map()
	if job = current.Job(job.ID); job == nil || job.From != g.self || len(job.Batch) == 0 { // it has ended, or another source has opened it
		return held, nil
	}
	defer m.options.Release()
	cargo := &Cargo{Job: job.ID, Since: job.Since, IsFirst: true}
	if err := m.ship(g, job.To, cargo); err != nil {
		return held, err
	}
	began := bootTime()
	if err := m.carry(job.Batch, func(keys []Key, strings []StringKey) error {
		return m.ship(g, job.To, &Cargo{Job: job.ID, Since: job.Since, Keys: keys, Strings: strings})
	}); err != nil {
		return held, err
	}
	held.transfer = bootTime() - began
	hand := &cluster.Change{Action: cluster.Hand, By: g.self, Node: job.To, Job: job.ID, Since: job.Since}
	for m.changeWithin(handPatience, hand) != nil { // until it is known whether it was made, nobody can decide
		if latest, _ := m.Map(); !latest.IsOpen(job.ID, job.Since) {
			break
		}
		if g.wait(jobAgain); g.ctx.Err() != nil {
			return held, g.ctx.Err()
		}
	}
	held.commit = bootTime() - began - held.transfer
	latest, _ := m.Map()
	_ = m.ship(g, job.To, &Cargo{Since: latest.Index}) // or else clients are sent back and forth until it hears that it owns the slots
	return held, nil
}

// carry has the server hold the calls on slots and ship their keys.
func (m *Member) carry(slots []cluster.Range, ship func(keys []Key, strings []StringKey) error) error {
	if err := m.checkMove(); err != nil {
		return err
	}
	return m.options.Carry(slots, ship)
}

// ship has a node take in keys.
func (m *Member) ship(g *group, to string, cargo *Cargo) error {
	ctx, cancel := context.WithTimeout(g.ctx, cargoPatience)
	defer cancel()
	n := m.find(to)
	if n == nil {
		return fmt.Errorf("node %s is unknown", to)
	}
	a, err := m.ask(ctx, n, &request{Cargo: cargo})
	if err != nil {
		return fmt.Errorf("the target can't be reached: %w", err)
	}
	return a.err()
}

// takeIn answers that.
func (m *Member) takeIn(ctx context.Context, cargo *Cargo) error {
	if g := m.group.Load(); g == nil || g.machine.reach(ctx, cargo.Since) != nil {
		return errNoLeader
	}
	if cargo.Job != "" && !m.MayDecide() { // after a restart, a replica that lacks the keys may be about to take over
		return errors.New("ERR The target may not decide now")
	}
	return m.options.TakeIn(cargo)
}
