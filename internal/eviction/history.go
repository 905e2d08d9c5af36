package eviction

import (
	"cmp"
	"math"
	"slices"
	"sync"
)

// Amounts are shares of the memory that can be evicted.
const (
	// Growth fades as the keys together grow by growthSpan, and not with time, so a slow flood shows like a
	// fast one. That of level Half fades in latestSpan.
	growthSpan, latestSpan = 1.0 / 8, 1.0 / 128
	// tellingGrowth is enough to tell who is adding keys.
	tellingGrowth = 1.0 / 64
	// debtFactor is how many bytes a group must give to others for each that it has added to a full server.
	// So a flood loses what it has left, and callers who once outgrew the server by a little lose little.
	debtFactor = 4
	// floodPace is how fast a group must grow, beside the fastest, to be part of the same flood.
	floodPace = 0.6
)

// A History knows which groups have been adding keys to a server. Its shards share it, and any goroutine
// may use it. The zero History knows nothing.
type History struct {
	mu         sync.Mutex
	shards     map[*Sample]int64 // the bytes of each
	accounts   map[Group]*account
	grown      float64 // by all keys together
	dip        float64 // how far they are below their peak; to regain that lets nothing fade
	hasEvicted bool    // or need not wait to
}

// An account is in shares of the memory.
type account struct {
	growth, latestOfHalf float64
	ofHalfSinceFull      float64
	debt                 float64
	debtor               Key  // a usual key of the flood; those that have spent far more owe nothing
	wasFound             bool // it had filled the server before the history began
}

// addsSpentKeys reports whether the group's keys of level Half are growing, even as a small part of a flood.
func (a *account) addsSpentKeys() bool {
	return a.latestOfHalf >= a.growth/32 || a.ofHalfSinceFull > latestSpan
}

// Forget is for a server that has room again.
func (h *History) Forget(s *Sample) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.shards, s)
	clear(h.accounts)
	h.grown, h.dip, h.hasEvicted = 0, 0, false
}

// AwaitsGrowth reports whether a choice would be a guess, as on a server that was full when it started.
func (h *History) AwaitsGrowth() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return !h.hasEvicted && h.grown < tellingGrowth
}

// EndWait makes AwaitsGrowth false.
func (h *History) EndWait() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.hasEvicted = true
}

func (h *History) note(s *Sample, bytes int64, changes map[Group]*change) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.shards == nil {
		h.shards, h.accounts = map[*Sample]int64{}, map[Group]*account{}
	}
	h.shards[s] = bytes
	total, fastest := 1.0, 0.0
	for _, bytes := range h.shards {
		total += float64(bytes)
	}
	for _, c := range changes {
		h.dip -= float64(c.growth) / total
	}
	step := max(0, -h.dip)
	h.grown, h.dip = h.grown+step, min(h.dip+step, growthSpan)
	for g, a := range h.accounts {
		a.growth *= math.Exp(-step / growthSpan)
		a.latestOfHalf *= math.Exp(-step / latestSpan)
		if len(h.accounts) > mostAccounts && changes[g] == nil {
			delete(h.accounts, g)
		}
	}
	for g, c := range changes {
		a := entryOf(h.accounts, g)
		a.growth = max(-growthSpan, min(a.growth+float64(c.growth)/total, growthSpan))
		a.latestOfHalf = max(0, a.latestOfHalf+float64(c.ofHalf)/total)
		if h.hasEvicted {
			a.ofHalfSinceFull += float64(c.ofHalf) / total
		}
		fastest = max(fastest, a.growth)
	}
	h.noteDebts(changes, total, fastest)
}

// noteDebts charges the groups that grow fastest while they evict their own keys. Any other loss pays a debt.
func (h *History) noteDebts(changes map[Group]*change, total, fastest float64) {
	isFlood := func(g Group) bool { return h.accounts[g].growth > fastest*floodPace && len(changes[g].added) > 0 }
	var growth, lost, allLost int64
	for g, c := range changes {
		allLost += c.lost
		if isFlood(g) {
			growth, lost = growth+c.growth, lost+c.lost
		}
	}
	for g, c := range changes {
		a, more := h.accounts[g], -c.lost
		switch {
		case isFlood(g) && growth > 0 && lost > growth/2:
			slices.SortFunc(c.added, bySpending)
			more, a.debtor = debtFactor*c.growth, *c.added[len(c.added)*3/4]
		case c.lost == 0 && allLost > 0: // it is not part of this flood, though a sample may have said so
			more = -2 * max(0, c.growth)
		}
		a.debt = max(0, min(a.debt+float64(more)/total, 1))
	}
}

func bySpending(a, b *Key) int {
	return cmp.Or(cmp.Compare(a.Level.Rank(), b.Level.Rank()), cmp.Compare(a.Spent, b.Spent))
}

// mostAccounts bounds the accounts of groups that are gone.
const mostAccounts = 1024
