package server

import (
	"slices"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/server/durability"
	"github.com/cellserver/cellserver/internal/server/stats"
)

// keepCheckingDurability runs until the loops have ended. It goes on while they rest, since a reload
// of the policy file does not wake them.
func (s *Server) keepCheckingDurability() {
	for s.standBy(time.Second, durability.Grace/2) {
		s.durability.Check(s.clock.Uptime())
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
	return durability.State{
		IsMaster:   !s.isReplica() && (view == nil || view.Census.Own > 0),
		HasBudgets: s.policies.HasCalendarLimits() || slices.ContainsFunc(s.stats.Shards, (*stats.Shard).HasAssignments),
		HasAOF:     s.store.AOF() != nil,
	}
}
