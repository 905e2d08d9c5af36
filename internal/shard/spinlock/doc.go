// Package spinlock has the lock of a shard, which is held for microseconds.
//
// A sync.Mutex parks a waiter sooner than such a holder is done, and waking it costs more than the wait. It
// also keeps the clock of testing/synctest from moving while a goroutine waits for it.
package spinlock
