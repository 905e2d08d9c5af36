package consensus

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

// A grumble passes raft's log on. Raft repeats itself ten times a second while a node can't be reached, so of each kind of line only one a
// minute gets through.
type grumble struct {
	log func(line string)

	mu   sync.Mutex
	last map[string]time.Duration // when a line of the kind was passed on
	left int                      // lines that were not, since the last one that was
}

const grumbleEvery = time.Minute

// Write takes a line. What is before its first value, as in "failed to heartbeat to: peer=...", is its kind.
func (g *grumble) Write(line []byte) (int, error) {
	text := strings.TrimSuffix(string(line), "\n")
	kind, _, _ := strings.Cut(text, "=")
	if strings.Contains(text, `error="dial `) { // votes, entries and heartbeats all say that a node is down
		kind = "dial"
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	now := bootTime()
	if last, known := g.last[kind]; known && now-last < grumbleEvery {
		g.left++
		return len(line), nil
	}
	g.last[kind] = now
	if g.left > 0 {
		text += fmt.Sprintf(" (%d lines like earlier ones were left out before this)", g.left)
		g.left = 0
	}
	g.log(text)
	return len(line), nil
}
