// Package partition keeps a shard together with all else that the server has for it: its published figures, its hooks for
// events, and its state for eviction.
//
// Any loop decides on any shard, so none of this belongs to a loop. Whoever has the shard, by the rules of package shard, may
// use the whole [Partition]. Any goroutine may read its Figures.
package partition
