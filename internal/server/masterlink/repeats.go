package masterlink

import "time"

// repeatEvery is how often an error that goes on is logged.
const repeatEvery = time.Minute

// A repeatFilter keeps the attempts to reconnect from burying the lines that explain a failover.
type repeatFilter struct {
	last string
	at   time.Duration // the uptime when that was logged
}

// isNews reports whether a line is to be logged, and takes it for logged if so.
func (f *repeatFilter) isNews(line string, now time.Duration) bool {
	if line == f.last && now-f.at < repeatEvery {
		return false
	}
	f.last, f.at = line, now
	return true
}
