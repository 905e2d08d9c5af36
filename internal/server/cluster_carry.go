package server

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/consensus"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/keyspace"
)

// This file has what a server does for jobs that move slots: package consensus calls it.
//
// The owner of a batch of slots has all calls on them wait and copies their keys to the node that is to own them. When that does, the calls
// are sent there. Until then the owner has everything, and can go on at any time.

const (
	// cargoKeys and cargoBytes limit what is sent at once: some ms of work for either side.
	cargoKeys  = 5_000
	cargoBytes = 1 << 20
	// copyPatience is how long a target waits for a replica to have a cargo.
	copyPatience = 300 * time.Millisecond
)

// carry has all calls on slots wait, and ships all their keys.
func (s *Server) carry(slots []cluster.Range, ship func(keys []consensus.Key, strings []consensus.StringKey) error) error {
	if s.store.IsLoading() {
		return errLoading // the shards are still empty
	}
	numbers := cluster.SlotsOf(slots)
	if err := s.warnOfLargeSlots(numbers); err != nil {
		return err
	}
	held := &heldSlots{slots: make(map[int]bool), sinceNs: s.clock.Now()}
	for _, slot := range numbers {
		held.slots[slot] = true
	}
	s.held.Store(held)
	s.showMap() // from now on, each call on the slots comes to a gate; those that have passed it are judged again
	if err := s.awaitLookAround(); err != nil {
		return err
	}
	held.closed.Store(true)
	var keys []consensus.Key
	var strings []consensus.StringKey
	bytes := 0
	for piece, err := range s.shards.InSlots(numbers, s.betweenPasses) {
		if err != nil {
			return err
		}
		for _, each := range piece {
			if v := each.Value; v.IsTAT() {
				keys = append(keys, consensus.Key{Name: each.Key.Bytes, TATNanos: v.TATNanos})
			} else {
				strings = append(strings, consensus.StringKey{Name: each.Key.Bytes, Value: v.Bytes, ExpiryMillis: v.ExpiryMillis})
			}
			if bytes += len(each.Key.Bytes) + len(each.Value.Bytes); len(keys)+len(strings) >= cargoKeys || bytes >= cargoBytes {
				if err := ship(keys, strings); err != nil {
					return err
				}
				keys, strings, bytes = keys[:0], strings[:0], 0
			}
		}
	}
	if len(keys)+len(strings) == 0 {
		return nil
	}
	return ship(keys, strings)
}

// largeSlotKeys take about a tenth of a second to move.
const largeSlotKeys = 25_000

// warnOfLargeSlots logs the slots whose callers will notice the move. Calls go on while it counts.
func (s *Server) warnOfLargeSlots(slots []int) error {
	slots = slices.Clone(slots)
	for _, i := range s.shards.All() {
		isSmall := func(slot int) bool {
			return s.shards.OfSlot(slot) == i && s.shards.At(i).Engine().MostInSlot(slot) < largeSlotKeys
		}
		if err := s.betweenPasses(i, func() { slots = slices.DeleteFunc(slots, isSmall) }); err != nil {
			return err
		}
	}
	counts := make(map[int]int)
	for piece, err := range s.shards.InSlots(slots, s.betweenPasses) {
		if err != nil {
			return err
		}
		for _, each := range piece {
			counts[keyspace.SlotOfHash(each.Key.Hash)]++
		}
	}
	for _, slot := range slots {
		if counts[slot] >= largeSlotKeys {
			s.log.Warning("Slot %d has %d keys. Its callers get no decision until all of them have moved.", slot, counts[slot])
		}
	}
	return nil
}

// release lets the calls go on by the latest map.
func (s *Server) release() {
	s.showMap()
	s.held.Store(nil)
	s.tell((*loop).lookAround)
}

// forgetSlots deletes the keys of slots, as long as the latest map allows it.
func (s *Server) forgetSlots(slots []int, may func(view *cluster.View, slot int) bool) error {
	for piece, err := range s.shards.InSlots(slots, s.betweenPasses) {
		if err != nil {
			return err
		}
		if err := s.migrator.ChangeKeys(piece, func(e *engine.Engine, each *shard.KeyValue) error {
			if may(s.view.Load(), keyspace.SlotOfHash(each.Key.Hash)) {
				e.Delete(each.Key)
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// awaitCopy waits until a replica has everything that is here now. It takes over if this node falls silent, when the source has
// forgotten the keys. A replica that does not follow closely is not waited for, but it is an error if fewer than sync-replicas have the keys.
func (s *Server) awaitCopy() error {
	required := s.config().SyncReplicas
	online, have := s.replicas.online(), 0
	if online > 0 {
		offset := s.streamedUntil()
		s.replicas.asked.Store(true)
		s.wakeFeeders()
		for began := s.clock.Uptime(); ; time.Sleep(failoverLook) {
			if have = s.replicas.reached(offset, false); have >= max(1, required) || s.clock.Uptime()-began >= copyPatience {
				break
			}
		}
	}
	if have < required {
		return errNoReplicas
	}
	return nil
}

const errYields = argv.ReplyError("ERR The target is stopping for a replica that is to take over")

// takeIn stores keys of slots that this node is to own.
func (s *Server) takeIn(cargo *consensus.Cargo) error {
	if s.view.Load().Index < cargo.Since {
		s.showMap()
	}
	if cargo.Job == "" {
		return nil
	}
	if s.store.IsLoading() {
		return errLoading // the loaded data would replace the keys
	}
	view := s.view.Load()
	if err := view.TakesIn(cargo.Job, cargo.Since); err != nil {
		return err
	}
	if cargo.IsFirst {
		may := func(view *cluster.View, _ int) bool { return view.TakesIn(cargo.Job, cargo.Since) == nil }
		if err := s.forgetSlots(cluster.SlotsOf(view.Job(cargo.Job).Batch), may); err != nil {
			return err
		}
	}
	keys, err := s.keysOf(cargo)
	if err != nil {
		return err
	}
	if err := s.migrator.ChangeKeys(keys, func(e *engine.Engine, each *shard.KeyValue) error {
		if err := s.view.Load().TakesIn(cargo.Job, cargo.Since); err != nil {
			return err
		}
		if s.pausesForReplica() { // the replica may take over with what there was before
			return errYields
		}
		if s.maxmemory.Shortage() != engine.NoShortage {
			return errOOM
		}
		if !each.Value.IsTAT() || each.Value.TATNanos > e.Now() {
			e.StoreValue(each.Key, each.Value)
		}
		return nil
	}); err != nil {
		return err
	}
	if err := s.persistAOF(); err != nil { // the source is about to delete the keys
		return err
	}
	if len(keys) > 0 {
		return s.awaitCopy()
	}
	return nil
}

// keysOf returns the keys of a cargo, or an error if this node cannot keep one of them.
func (s *Server) keysOf(cargo *consensus.Cargo) ([]shard.KeyValue, error) {
	keys := make([]shard.KeyValue, 0, len(cargo.Keys)+len(cargo.Strings))
	for _, each := range cargo.Keys {
		keys = append(keys, shard.KeyValue{Key: s.shards.Key(0, each.Name), Value: engine.Value{TATNanos: each.TATNanos}})
	}
	limitsOnly := s.config().LimitsOnly
	for _, each := range cargo.Strings {
		switch {
		case len(each.Value) > engine.MaxStringBytes || len(each.Name) > keyspace.MaxKeyBytes:
			return nil, fmt.Errorf("%w: key %.64q or its value is too long", consensus.ErrStringsRefused, each.Name)
		case limitsOnly && limitstate.KindOf(each.Value) == limitstate.None:
			return nil, fmt.Errorf("%w: it has limits-only, and key %.64q is not a limit", consensus.ErrStringsRefused, each.Name)
		}
		value := engine.Value{Bytes: each.Value, ExpiryMillis: each.ExpiryMillis}
		keys = append(keys, shard.KeyValue{Key: s.shards.Key(0, each.Name), Value: value})
	}
	return keys, nil
}

// vacates reports whether this node has no keys of a slot any more, nor any on their way. While the slot moves, none are born.
func (s *Server) vacates(number int) (empty bool) {
	if s.store.IsLoading() {
		return false
	}
	_ = s.betweenPasses(s.shards.OfSlot(number), func() { // if the server ends first, empty stays false
		empty = true
		s.shards.EachInSlot(number, func([]byte, engine.Value) bool {
			empty = false
			return false
		})
	})
	return empty
}

// heldPatience is how long a command waits for slots that are being handed over. That takes some 20 ms, or a second if the target has fallen
// silent; then the source goes on.
const heldPatience = 1500 * time.Millisecond

// heldSlots are slots that are being handed over to another node. Commands on them wait.
type heldSlots struct {
	slots   map[int]bool
	sinceNs int64       // the store's clock
	closed  atomic.Bool // all commands that came before have been executed, and none may be any more
}

func (h *heldSlots) has(slot int) bool { return h != nil && h.slots[slot] }
