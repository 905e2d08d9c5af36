package shard

import (
	"fmt"
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/sys/invariants"
)

// This file asserts rules 1 and 2 of ownership.go, under the build tag invariants. A lock does not know
// its holder, so a use without it goes unnoticed at a moment when another goroutine has it.

type assertions struct {
	requiresLocks atomic.Bool
	allTaken      atomic.Bool
}

// RequireLocks says whether the set's users take the shards' locks, as the server does. Under the build
// tag invariants, touching a shard's data then panics unless its lock is held or all shards are taken.
func (s *Set) RequireLocks(required bool) { s.asserts.requiresLocks.Store(required) }

func (s *Shard) assertHeld() {
	if a := &s.set.asserts; a.requiresLocks.Load() && !s.lock.IsHeld() && !a.allTaken.Load() {
		panic(fmt.Sprintf("shard: shard %d is used without its lock", s.index))
	}
}

// runStep runs the step of a goroutine that has taken these shards.
func (s *Set) runStep(shards []int, step func()) {
	if invariants.Enabled && len(shards) == len(s.shards) {
		for _, shard := range s.shards {
			if shard.lock.IsHeld() && s.asserts.requiresLocks.Load() {
				panic(fmt.Sprintf("shard: shard %d is locked while all shards are taken", shard.index))
			}
		}
		s.asserts.allTaken.Store(true)
		defer s.asserts.allTaken.Store(false)
	}
	step()
}
