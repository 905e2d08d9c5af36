package unknownpolicy

import (
	"errors"
	"strings"
)

// Mark returns err, with the same text, as an error about the policy of this name.
func Mark(err error, name string) error { return marked{err, name} }

// IsAbout reports whether err is, or wraps, an error about the policy of this name. Case does not matter.
func IsAbout(err error, name string) bool { return errors.Is(err, marked{name: name}) }

type marked struct {
	error
	name string
}

func (m marked) Unwrap() error { return m.error }

// Is lets errors.Is look at all of several joined errors, where errors.As would stop at the first.
func (m marked) Is(target error) bool {
	other, ok := target.(marked)
	return ok && strings.EqualFold(m.name, other.name)
}
