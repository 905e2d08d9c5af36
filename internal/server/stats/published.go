package stats

import (
	"sync"
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/server/observe"
)

// This file has the part of a loop that any goroutine may read without stopping it: its counters, and figures on its
// connections. Package observe explains what is counted and why it is shared in this way.

// Published is the part of a loop that others may read.
type Published struct {
	// ShardWaits counts how often a batch has found all shards locked that it still needed.
	ShardWaits atomic.Uint64

	mu      sync.Mutex // held no longer than it takes to copy a record
	record  observe.Record
	clients observe.Clients
}

// Init prepares for a command table of that length.
func (p *Published) Init(commands int) { p.record = observe.NewRecord(commands) }

// Settle moves a loop's tally into its record.
func (p *Published) Settle(tally *observe.Tally, now int64) {
	p.mu.Lock()
	p.record.Settle(tally, now)
	p.mu.Unlock()
}

// RestartTimers must be called when the clock has been set back.
func (p *Published) RestartTimers() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.record.Rates = observe.Rates{}
}

// SetClients publishes the result of a survey of the loop's connections.
func (p *Published) SetClients(sum observe.Clients) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clients = sum
}

// Use gives exclusive access to the loop's record: to read it, or to count something too rare for the tally.
func (p *Published) Use(do func(r *observe.Record)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	do(&p.record)
}

// reset zeroes the counters for CONFIG RESETSTAT.
func (p *Published) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.record.Reset()
	p.ShardWaits.Store(0)
}
