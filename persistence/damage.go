package persistence

import (
	"errors"
	"fmt"
)

// ErrDamage is wrapped by errors about damaged files, as opposed to trouble with the disk: reading the file again won't help.
var ErrDamage = errors.New("damaged")

// DamageError says where and why a file can't be read. It wraps ErrDamage.
type DamageError struct {
	File   string
	Offset int64
	Reason string
	Advice string // what to do

	later bool // a later server wrote the file, which may be perfectly sound
}

func (e *DamageError) Error() string {
	return e.File + " is " + e.place()
}

// place returns the error without the name of the file.
func (e *DamageError) place() string {
	if e.later {
		return fmt.Sprintf("of a later kind: at offset %d is %s. %s", e.Offset, e.Reason, e.Advice)
	}
	return fmt.Sprintf("damaged at offset %d: %s. %s", e.Offset, e.Reason, e.Advice)
}

func (e *DamageError) Unwrap() error { return ErrDamage }

// An offsetError is damage in a stream, whose reader does not know the name of the file.
type offsetError struct {
	offset int64
	reason error
}

func (e *offsetError) Error() string {
	return fmt.Sprintf("%v at offset %d: %v", ErrDamage, e.offset, e.reason)
}

func (e *offsetError) Unwrap() []error { return []error{ErrDamage, e.reason} }

const (
	adviceDamage = "Restore it from a backup"
	adviceClock  = "Start with accept-machine-clock yes to go on without such clocks"
	adviceLater  = "Delete that where it was written, and write the file again"
	adviceStop   = "Start the release that wrote it, and stop that cleanly"
	adviceSave   = "Have that Valkey write the file again, with BGSAVE or BGREWRITEAOF"
	adviceTorn   = "Run cellserver check --fix on it, or start with aof-load-truncated yes, to go on without the end"
)

// errStrict ends a strict load. Errors that wrap it say first what the file holds.
var errStrict = errors.New("strict-load refuses them")

// errStrictCalls is the same for calls.
var errStrictCalls = fmt.Errorf("it holds CL.THROTTLE commands of which nothing tells when they were made, and %w", errStrict)

// A databasesError ends the load of a file that uses a database which does not exist here. Its first words are Redis's, which also
// stops then. (In a log, Redis applies such commands to the previously selected database.)
type databasesError struct{ databases int }

func (e *databasesError) Error() string {
	return fmt.Sprintf("Data file was created with a Redis server configured to handle more than %d databases. "+
		"Raise the directive databases, which allows up to 16, or first move those keys at the server that wrote the file", e.databases)
}

// isRefusal reports whether an error is about the contents of a sound file, as opposed to damage.
func isRefusal(err error) bool {
	var more *databasesError
	return errors.Is(err, errStrict) || errors.As(err, &more)
}
