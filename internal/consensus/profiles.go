package consensus

import (
	"time"
)

// ExchangeProfiles tells all other nodes a text that describes this server's users, settings and problems,
// and asks for theirs. Options.HearProfile is called on both sides.
func (m *Member) ExchangeProfiles(own string, timeout time.Duration) {
	g := m.group.Load()
	if g == nil {
		return
	}
	for id, a := range m.askAll(g.ctx, timeout, &request{Profile: own}) {
		m.hearProfile(id, a.Profile)
	}
}

// hearProfile passes on the profile of a node in the map, and reports whether it has.
func (m *Member) hearProfile(id, profile string) bool {
	current, _ := m.Map()
	from := current.Node(id)
	if from == nil || profile == "" || m.options.HearProfile == nil || m.options.Profile == nil {
		return false
	}
	m.options.HearProfile(from, profile)
	return true
}
