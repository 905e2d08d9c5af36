package observe

import (
	"fmt"
	"time"
)

// A SlowLog keeps the last commands that took long: SLOWLOG's list.
type SlowLog struct {
	commands []SlowCommand // oldest first
	nextID   int64
}

// A SlowCommand is an entry of the SlowLog.
type SlowCommand struct {
	ID           int64 // assigned by the SlowLog
	UnixSeconds  int64 // when the command finished
	Spent        time.Duration
	Words        []string // see Trimmed
	Peer, Client string   // the client's address and name
}

// How much of a command Trimmed keeps, as in Redis.
const (
	slowWords     = 32
	slowWordBytes = 128
)

// Trimmed copies a command's words as the SlowLog keeps them: shortened to a bounded length, in Redis's form.
func Trimmed(words [][]byte) []string {
	kept := make([]string, 0, min(len(words), slowWords))
	for i, word := range words {
		switch {
		case len(words) > slowWords && i == slowWords-1:
			return append(kept, fmt.Sprintf("... (%d more arguments)", len(words)-slowWords+1))
		case len(word) > slowWordBytes:
			kept = append(kept, fmt.Sprintf("%s... (%d more bytes)", word[:slowWordBytes], len(word)-slowWordBytes))
		default:
			kept = append(kept, string(word))
		}
	}
	return kept
}

// Add appends a command and drops the oldest ones beyond the number to keep.
func (s *SlowLog) Add(c SlowCommand, keep int) {
	c.ID = s.nextID
	s.nextID++
	s.commands = append(s.commands, c)
	if beyond := len(s.commands) - keep; beyond > 0 {
		s.commands = append(s.commands[:0], s.commands[beyond:]...)
	}
}

// Last returns up to n commands, the newest first; -1 means all.
func (s *SlowLog) Last(n int64) []SlowCommand {
	if n < 0 || n > int64(len(s.commands)) {
		n = int64(len(s.commands))
	}
	newest := make([]SlowCommand, 0, n)
	for i := range int(n) {
		newest = append(newest, s.commands[len(s.commands)-1-i])
	}
	return newest
}

// Len returns the number of commands.
func (s *SlowLog) Len() int { return len(s.commands) }

// Reset forgets the commands. IDs continue from where they were.
func (s *SlowLog) Reset() { s.commands = nil }
