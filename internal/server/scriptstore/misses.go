package scriptstore

import (
	"sync"
	"time"
)

// A client that loads a missing script does so at once. One that has asked for it minMisses times, over
// minMissing, does not.
const (
	minMisses  = 10
	minMissing = 5 * time.Second
	watchFor   = 10 * time.Minute
)

// misses watches one missing script at a time, so no flood can take memory or fill the log.
type misses struct {
	mu    sync.Mutex
	sha   string
	since time.Duration
	count int
	quiet time.Duration // the uptime before which nothing is logged
}

// NoteMiss counts a NOSCRIPT, and warns of a script that nobody loads.
func (s *Store) NoteMiss(sha []byte, uptime time.Duration) {
	m := &s.misses
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.sha == "" || uptime-m.since > watchFor || s.Has([]byte(m.sha)) {
		m.sha, m.since, m.count = string(sha), uptime, 0
	}
	if m.sha != string(sha) {
		return
	}
	m.count++
	if m.count >= minMisses && uptime-m.since >= minMissing && uptime >= m.quiet {
		m.quiet = uptime + watchFor
		s.Warn("Clients keep getting NOSCRIPT for %q, and none loads that script. A limiter that uses it may be "+
			"letting every request pass. Restart one process of that application, so that it loads the script", sha)
	}
}

// reset keeps the misses before a flush from adding up with those after it.
func (m *misses) reset() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sha = ""
}
