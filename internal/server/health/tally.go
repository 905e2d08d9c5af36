package health

import "sync"

// maxNotesPerUser bounds what a client that makes up commands can add to a Tally.
const maxNotesPerUser = 16

// A Tally has the calls and errors that its Watch has not collected yet. Each loop has its own, so that
// loops never wait for each other, but any goroutine may use one.
type Tally struct {
	mu    sync.Mutex
	users map[string]*userTally
	last  *userTally // spares most calls the lookup
	_     [64]byte   // keeps the next Tally out of this one's cache line
}

type userTally struct {
	name   string
	calls  []callCount
	errors []errorCount
	notes  int // among the errors
}

type callCount struct {
	command string
	count   int64
}

type errorCount struct {
	ErrorKey
	Error
	count int64
}

func (t *Tally) of(user string) *userTally {
	if t.last != nil && t.last.name == user {
		return t.last
	}
	u := t.users[user]
	if u == nil {
		if t.users == nil {
			t.users = map[string]*userTally{}
		}
		u = &userTally{name: user}
		t.users[user] = u
	}
	t.last = u
	return u
}

// CountCalls counts calls of a limiting command, whether they fail or not.
func (t *Tally) CountCalls(user, command string, n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	u := t.of(user)
	for i := range u.calls {
		if c := &u.calls[i]; c.command == command {
			c.count += int64(n)
			return
		}
	}
	u.calls = append(u.calls, callCount{command, int64(n)})
}

// CountError counts an error that a client got. It calls describe only for a key's first error since the
// last collection, which then stands for the later ones.
func (t *Tally) CountError(key ErrorKey, describe func() Error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	u := t.of(key.User)
	for i := range u.errors {
		if e := &u.errors[i]; e.ErrorKey == key {
			e.count++
			return
		}
	}
	if key.Weight == Note {
		if u.notes == maxNotesPerUser {
			return
		}
		u.notes++
	}
	u.errors = append(u.errors, errorCount{key, describe(), 1})
}

// take empties the Tally, and returns what it had.
func (t *Tally) take() (users map[string]*userTally) {
	t.mu.Lock()
	defer t.mu.Unlock()
	users, t.users, t.last = t.users, nil, nil
	return users
}
