package persistence

import "github.com/cellserver/cellserver/gcra"

// Sink receives what a load or an [Applier] finds, in order. Keys and arguments are valid until the call returns.
// Expiries are Unix milliseconds, or NoExpiry.
type Sink interface {
	// Store gives a key a TAT, which is later than LoadOptions.NowNanos or Times.NowNanos.
	Store(db int, key []byte, tatNanos int64)
	// Delete removes a key, if it exists.
	Delete(db int, key []byte)
	// Flush empties a database.
	Flush(db int)
	// Swap swaps two databases.
	Swap(a, b int)
	// Throttle applies a CL.THROTTLE as of a time. The limit has not been validated.
	Throttle(db int, key []byte, limit *gcra.Limit, quantity, atNanos int64)
	// KeepsString reports whether the sink wants a value, which has at most MaxStringBytes. A sink
	// that wants the empty one must want all. Only then are INCR and its like applied. A key
	// whose value it does not want is deleted, and reported as left out.
	KeepsString(value []byte) bool
	// StoreString gives a key a value that the sink wants and that is not a live TAT. The expiry has
	// not passed.
	StoreString(db int, key, value []byte, expiryMillis int64)
	// LookupString returns a live key as Redis would have it, so a TAT in digits. The value is valid
	// until the next lookup, and may be stored again.
	LookupString(db int, key []byte) (value []byte, expiryMillis int64, found bool)
}

// A stager is a Sink that can hold back the entries of an RDB file, to store them faster at its end.
type stager interface {
	// Stage comes before the first entry.
	Stage()
	// StoreStaged stores some of the entries. After a sound file, it is called until it returns false.
	StoreStaged() (more bool)
}

// keeps reports whether a sink keeps a value as a string.
func keeps(sink Sink, value []byte) bool {
	return len(value) <= MaxStringBytes && sink.KeepsString(value)
}

// Discard returns a sink that keeps nothing, but with which a load counts and refuses what it would
// with a sink that has this KeepsString.
func Discard(keepsString func(value []byte) bool) Sink { return discard{keepsString} }

type discard struct{ keepsString func(value []byte) bool }

func (d discard) KeepsString(value []byte) bool { return d.keepsString(value) }

func (discard) Store(int, []byte, int64)                        {}
func (discard) StoreString(int, []byte, []byte, int64)          {}
func (discard) LookupString(int, []byte) ([]byte, int64, bool)  { return nil, 0, false }
func (discard) Delete(int, []byte)                              {}
func (discard) Flush(int)                                       {}
func (discard) Swap(int, int)                                   {}
func (discard) Throttle(int, []byte, *gcra.Limit, int64, int64) {}
