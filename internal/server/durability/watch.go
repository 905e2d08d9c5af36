package durability

import (
	"sync"
	"time"
)

// Grace is how long the risk must last before the warning, so that a master that is only passing through
// that role, or turning its AOF off and on, raises none.
const Grace = 10 * time.Second

const warning = "WARNING: a crash would lose the plans and the usage of budgets since the last snapshot: this server " +
	"has assignments or calendar limits, and no AOF. Run CONFIG SET appendonly yes, and add " +
	"'appendonly yes' to the end of the configuration"

// State is what a Watch needs to know of a server.
type State struct {
	IsMaster   bool // and in a cluster, it has slots
	HasBudgets bool // assignments or calendar limits
	HasAOF     bool
}

// A Watch follows one server. Set its fields before the first Check. Any goroutine may use it.
type Watch struct {
	State func() State
	Warn  func(format string, args ...any)

	mu        sync.Mutex
	isPending bool          // the risk was there at the last check
	since     time.Duration // the uptime at which it began
	hasWarned bool
}

// Check reads the server's state, and warns once each time that the risk has lasted for Grace.
func (w *Watch) Check(uptime time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch s := w.State(); {
	case !s.IsMaster || !s.HasBudgets || s.HasAOF:
		w.isPending, w.hasWarned = false, false
	case !w.isPending:
		w.isPending, w.since = true, uptime
	case !w.hasWarned && uptime-w.since >= Grace:
		w.hasWarned = true
		w.Warn(warning)
	}
}

// AtRisk reports whether the last warning still applied at the last Check.
func (w *Watch) AtRisk() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.hasWarned
}
