package undecided

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/store"
)

const (
	// A rejection is checked again after probeInterval, believed for validTime, and reported for
	// reportTime.
	probeInterval = time.Second
	validTime     = 10 * time.Second
	reportTime    = time.Minute

	// maxPolicies bounds the memory and the reports, since a name may come from a request.
	maxPolicies = 64
)

// Policies are those that the store has lately rejected. They are safe for concurrent use.
type Policies struct {
	// Changed is called with the cause when a policy is first rejected, and with nil when that ends.
	Changed func(name string, cause error)

	count    atomic.Int32 // of rejected, which spares the usual call the lock
	mu       sync.Mutex
	rejected map[string]rejection
}

type rejection struct {
	cause        error
	at, probedAt time.Duration
}

// Any reports whether a policy is rejected.
func (p *Policies) Any() bool { return p.count.Load() > 0 }

// Note records err if it is the rejection of a policy.
func (p *Policies) Note(err error, now time.Duration) {
	name := store.RejectedPolicy(err)
	if name == "" {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, known := p.rejected[name]; !known {
		if len(p.rejected) == maxPolicies {
			return
		}
		if p.count.Add(1) == 1 {
			p.rejected = map[string]rejection{}
		}
		p.Changed(name, err)
	}
	p.rejected[name] = rejection{err, now, now}
}

// Lookup returns the error that a command with the policy would get, or nil. If probe is true, the
// caller is to ask the store in the background whether that still holds.
func (p *Policies) Lookup(name string, reserving bool, now time.Duration) (probe bool, cause error) {
	name = store.PolicyID(name)
	p.mu.Lock()
	defer p.mu.Unlock()
	r, known := p.rejected[name]
	if !known || now >= r.at+validTime || reserving && store.NeedsReserve(r.cause) {
		return false, nil
	}
	probe = now >= r.probedAt+probeInterval
	if probe {
		p.rejected[name] = rejection{r.cause, r.at, now}
	}
	return probe, r.cause
}

// Accepted records that the store has taken the policy in a command. One with a ticket does not show
// that a check can use it.
func (p *Policies) Accepted(name string, withTicket bool) {
	if !p.Any() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if r, known := p.rejected[name]; known && !(withTicket && store.NeedsReserve(r.cause)) {
		p.removeLocked(name)
	}
}

// Sweep forgets the policies that no call names any more.
func (p *Policies) Sweep(now time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for name, r := range p.rejected {
		if now >= r.at+reportTime {
			p.removeLocked(name)
		}
	}
}

func (p *Policies) removeLocked(name string) {
	delete(p.rejected, name)
	p.count.Add(-1)
	p.Changed(name, nil)
}
