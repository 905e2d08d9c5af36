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
func (m *Mutex) Lock() {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	m.held <- struct{}{}
}

// Unlock frees the mutex.
func (m *Mutex) Unlock() {
	select {
	case <-m.held:
	default:
		panic("longlock: unlock of an unlocked mutex")
	}
}
