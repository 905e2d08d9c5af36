package stats

import (
	"time"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/observe"
)

// A Registry has the statistics of one server. Its fields are set before the server serves; from then
// on any goroutine may use it.
type Registry struct {
	Config   func() *config.Config
	Clock    *clock.Clock
	Commands *command.Table
	Loops    []*Published
	Shards   []*Shard // one for each loop

	slowlog guarded[observe.SlowLog]
	latency guarded[observe.LatencyMonitor]
}

// AddSlow adds a command to SLOWLOG.
func (s *Registry) AddSlow(slow observe.SlowCommand) {
	s.slowlog.use(func(log *observe.SlowLog) { log.Add(slow, int(s.Config().SlowlogMaxLen)) })
}

// AddEvent records an event for LATENCY.
func (s *Registry) AddEvent(event string, spent time.Duration) {
	now := s.Clock.Now() / clock.NanosPerSecond
	s.latency.use(func(m *observe.LatencyMonitor) { m.Add(event, now, spent.Milliseconds()) })
}
