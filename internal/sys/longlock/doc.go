// Package longlock has a mutex whose holder may wait for a timer, a disk or another server.
//
// Under testing/synctest, time stands still while a goroutine waits for a sync.Mutex, so a holder
// that sleeps would never wake up. Waiting for this mutex lets time pass.
package longlock

import "sync"

// A Mutex is used like a sync.Mutex. Waiters get it in the order of their arrival.
type Mutex struct {
	once sync.Once
	held chan struct{}
}

// Lock waits until the mutex is free, and takes it.
func (m *Mutex) Lock() { m.slot() <- struct{}{} }

// TryLock takes the mutex if it is free, and reports whether it has.
func (m *Mutex) TryLock() bool {
	select {
	case m.slot() <- struct{}{}:
		return true
	default:
		return false
	}
}

func (m *Mutex) slot() chan struct{} {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	return m.held
}

// Unlock frees the mutex.
func (m *Mutex) Unlock() {
	select {
	case <-m.held:
	default:
		panic("longlock: unlock of an unlocked mutex")
	}
}
