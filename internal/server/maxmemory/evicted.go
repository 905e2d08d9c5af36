package maxmemory

import (
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/problem"
)

// This file tells the log and INFO what is being evicted.

// An evictionWarning is about one sort of loss.
type evictionWarning struct {
	logging, naming interval
	last            atomic.Pointer[problem.Share]
}

// An interval holds the uptime from which something is due again.
type interval struct{ next atomic.Int64 }

func (i *interval) isDue(uptime, every time.Duration) bool {
	next := i.next.Load()
	return int64(uptime) >= next && i.next.CompareAndSwap(next, int64(uptime+every))
}

// note records what the engine has just evicted, and reports whether to log that.
func (w *evictionWarning) note(e *engine.Engine, isBudget bool, uptime time.Duration) bool {
	if !w.naming.isDue(uptime, 10*time.Millisecond) {
		return false
	}
	last := &problem.Share{Name: e.DescribeEvicted(isBudget)}
	if share, isKnown := e.EvictedShare(isBudget); isKnown {
		last.Percent = max(1, int(math.Round(100*share)))
	}
	w.last.Store(last)
	return w.logging.isDue(uptime, time.Minute)
}

func (w *evictionWarning) evicted() problem.Share {
	if last := w.last.Load(); last != nil {
		return *last
	}
	return problem.Share{}
}

func (w *evictionWarning) describe() string {
	last := w.evicted()
	if last.Percent == 0 {
		return last.Name
	}
	return fmt.Sprintf("%s, with %d%% of the evictable memory", last.Name, last.Percent)
}

// warnOfEvictions logs each sort of loss at most once a minute.
func (g *Governor) warnOfEvictions(e *engine.Engine, step engine.Stats) {
	uptime := g.Clock.Uptime()
	if step.EvictedBudgets > 0 && g.budgets.note(e, true, uptime) {
		g.Log.Warning("Memory is full, so bans or budgets are being evicted, and their callers start anew: %s. "+
			"evicted_budgets in INFO stats counts them. Raise maxmemory if that limit needs more.", g.budgets.describe())
	}
	if step.Evicted > step.EvictedBudgets+step.EvictedTickets && g.keys.note(e, false, uptime) {
		g.Log.Warning("Memory is full, so short-lived keys are being evicted: %s. "+
			"Raise maxmemory if that limit needs more.", g.keys.describe())
	}
	if step.EvictedTickets > 0 && g.tickets.logging.isDue(uptime, time.Minute) {
		g.Log.Warning("Memory is full, so tickets are being evicted, and their requests may be charged twice. " +
			"Look for an application that reserves and does not settle, or raise maxmemory.")
	}
}
