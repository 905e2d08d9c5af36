package topology

import (
	"time"
)

// ExchangeDigests tells all other nodes a digest of this server's configuration, and asks for theirs.
// Options.HearDigest is called on both sides. A node of an older version refuses, and is left out.
func (m *Member) ExchangeDigests(own string, timeout time.Duration) {
	g := m.group.Load()
	if g == nil {
		return
	}
	for id, a := range m.askAll(g.ctx, timeout, &request{Digest: own}) {
		m.hearDigest(id, a.Digest)
	}
}

// hearDigest passes on the digest of a node in the map, and returns the one to answer with.
func (m *Member) hearDigest(id, digest string) (own string) {
	current, _ := m.Map()
	if from := current.Node(id); from != nil && digest != "" && m.options.HearDigest != nil {
		return m.options.HearDigest(from, digest)
	}
	return ""
}

// ExchangeProfiles is ExchangeDigests for a text that describes the server's users, settings and problems.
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
