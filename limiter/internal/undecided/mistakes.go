package undecided

import (
	"hash/maphash"
	"sync"
	"sync/atomic"

	"github.com/cellserver/cellserver/limiter/internal/store"
)

// maxMistakes bounds the memory and the reports, since a name may come from a request.
const maxMistakes = 256

// A Name is that of a policy, or else of a limit in the program.
type Name struct {
	Text     string
	IsPolicy bool
}

// Mistakes are the limits that the store has rejected, and has never decided. They are safe for
// concurrent use.
type Mistakes struct {
	// Found is called with the cause when a limit becomes a mistake.
	Found func(name Name, cause error)

	// decided has a bit for the hash of each name. A collision makes a mistake pass for an outage, and never
	// the reverse.
	decided [4096]atomic.Uint64

	mu       sync.Mutex
	rejected map[Name]error
}

var seed = maphash.MakeSeed()

func (m *Mistakes) bitOf(name Name) (word *atomic.Uint64, bit uint64) {
	hash := maphash.String(seed, name.Text)
	if name.IsPolicy {
		hash = ^hash
	}
	return &m.decided[hash/64%uint64(len(m.decided))], 1 << (hash % 64)
}

// Decided records that the store has decided a call with the limit. From then on it is never a mistake.
func (m *Mistakes) Decided(name Name) {
	word, bit := m.bitOf(name)
	if word.Load()&bit != 0 {
		return
	}
	word.Or(bit)
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.rejected, name)
}

// Of is given the error with which a call for the limit has failed. It returns the rejection that makes the
// limit a mistake, which may be an earlier one, or nil for an outage.
func (m *Mistakes) Of(name Name, failure error) error {
	if word, bit := m.bitOf(name); word.Load()&bit != 0 {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	earlier := m.rejected[name]
	if !store.NeedsSetup(failure) {
		return earlier
	}
	if earlier == nil && len(m.rejected) < maxMistakes {
		if m.rejected == nil {
			m.rejected = map[Name]error{}
		}
		m.rejected[name] = failure
		m.Found(name, failure)
	}
	return failure
}
