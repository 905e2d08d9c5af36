package testwatch

import (
	"maps"
	"slices"
	"sync"
)

// A Watch collects what a test is to be told. It is safe for concurrent use.
type Watch struct {
	mu            sync.Mutex
	faults, plans map[string]bool
}

var watches sync.Map // by address

// Start watches the Limiters that are made for the server at this address, until stop is called.
func Start(address string) (w *Watch, stop func()) {
	w = &Watch{faults: map[string]bool{}, plans: map[string]bool{}}
	watches.Store(address, w)
	return w, func() { watches.Delete(address) }
}

// At returns the Watch for an address, or nil.
func At(address string) *Watch {
	found, _ := watches.Load(address)
	w, _ := found.(*Watch)
	return w
}

// Fault records why the server has not decided a call or taken a cost. It does nothing on a nil Watch.
func (w *Watch) Fault(err error) {
	if w != nil {
		w.add(w.faults, err.Error())
	}
}

// Plan records the plan that a call names. It does nothing on a nil Watch.
func (w *Watch) Plan(name string) {
	if w != nil && name != "" {
		w.add(w.plans, name)
	}
}

func (w *Watch) add(to map[string]bool, text string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	to[text] = true
}

// Seen returns each fault and plan once.
func (w *Watch) Seen() (faults, plans []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Sorted(maps.Keys(w.faults)), slices.Sorted(maps.Keys(w.plans))
}
