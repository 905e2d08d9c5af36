package badclients

import (
	"strings"
	"sync"
	"time"
)

// A Reason says why a command was refused.
type Reason int

// The reasons.
const (
	Database Reason = iota
	UnknownCommand
	Permission
	Login
	reasons
)

// String returns the reason as the metric's label has it.
func (r Reason) String() string {
	return [reasons]string{"database", "unknown_command", "permission", "login"}[r]
}

// Counts has the number of refusals, by reason.
type Counts [reasons]int64

const (
	// logInterval is how long a refusal that has been logged stays out of the log.
	logInterval = 10 * time.Minute
	// maxLines is how many lines each reason gets in that time, however many commands are made up.
	maxLines = 8
)

// A Refusal describes a refused command. Those that are equal share a line in the log.
type Refusal struct {
	Reason  Reason
	Command string // as ACL rules name it
	User    string
}

// A Watch counts refusals, and chooses those to log. Its zero value is ready, and any goroutine may
// use it.
type Watch struct {
	mu     sync.Mutex
	counts Counts
	logged [reasons][maxLines]loggedRefusal
}

type loggedRefusal struct {
	Refusal
	until time.Duration
}

// Count counts a refusal, and reports whether to log it. It ignores the commands that clients send in
// the knowledge that they may fail.
func (w *Watch) Count(r Refusal, uptime time.Duration) (shouldLog bool) {
	if isOptional(r.Command) {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.counts[r.Reason]++
	var free *loggedRefusal
	for i := range w.logged[r.Reason] {
		switch line := &w.logged[r.Reason][i]; {
		case uptime >= line.until:
			free = line
		case line.Refusal == r:
			return false
		}
	}
	if free != nil {
		*free = loggedRefusal{r, uptime + logInterval}
	}
	return free != nil
}

// Counts returns the refusals since the start.
func (w *Watch) Counts() Counts {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.counts
}

// isOptional reports whether stock clients send a command as they connect, and work without it.
func isOptional(command string) bool {
	switch command {
	case "client|setinfo", "client|capa", "client|maint_notifications":
		return true
	case "config|get", "sentinel": // StackExchange.Redis
		return true
	}
	return strings.HasPrefix(command, "command|") // redis-cli
}
