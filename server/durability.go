package server

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/server/internal/durability"
	"github.com/cellserver/cellserver/server/internal/stats"
)

// keepCheckingDurability runs until the loops have ended. It goes on while they rest, since a reload
// of the policy file does not wake them.
func (s *Server) keepCheckingDurability() {
	for s.standBy(time.Second, durability.Grace/2) {
		if !s.endsSoon() { // a shutdown lets the replicas go
			s.durability.Check(s.clock.Uptime())
		}
	}
}

// warnOfUnusedAOF is for a start that has left out the settings of the one before.
func (s *Server) warnOfUnusedAOF() {
	c := s.config()
	folder := filepath.Join(c.Dir, c.AppendDirname)
	if _, err := os.Stat(filepath.Join(folder, c.AppendFilename+".manifest")); err == nil && !c.AppendOnly {
		s.log.Warning("WARNING: %s has an AOF, which was not loaded, because appendonly is no. A later start with appendonly yes "+
			"would load it, and lose what changes until then. Restart with appendonly yes now, or remove that folder", folder)
	}
}

// noteCalendar is for a limit that was parsed outside the fast path, whose cache notes its own.
func (s *Server) noteCalendar(limit *gcra.Limit) {
	if limit.Calendar != nil && !s.policies.CalendarInCall.Load() {
		s.policies.CalendarInCall.Store(true)
	}
}

func (s *Server) durabilityState() durability.State {
	view := s.view.Load()
	state := durability.State{
		IsMaster:   !s.isReplica() && (view == nil || view.Census.Own > 0),
		HasBudgets: s.policies.HasCalendarLimits() || slices.ContainsFunc(s.stats.Loops, (*stats.Published).HasAssignments),
		HasAOF:     s.store.AOF() != nil,
	}
	for _, replica := range s.replicas.standings(s.clock.Now()) {
		if replica.phase == isOnline {
			state.OnlineReplicas++
		} else {
			state.SyncingReplicas++
		}
	}
	return state
}
