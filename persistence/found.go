package persistence

import (
	"cmp"
	"fmt"

	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/internal/script/scriptlog"
)

// Found counts what a load found.
type Found struct {
	Entries      int64 // passed to the caller
	Expired      int64 // left out: their TAT or expiry has passed
	OtherTypes   int64 // left out: values that are no strings
	OtherStrings int64 // left out: strings that are not TATs and that the sink does not keep
	LongKeys     int64 // left out: longer than MaxKeyBytes
	Functions    int64 // left out: function libraries
	ClockNanos   int64 // the latest clock reading of the store in the files; 0: none
	Stream       StreamPlace
	CompleteAt   int64 // see RDBWriter.CompleteAt; 0: the entries are of one moment

	OtherDatabases int64 // left out: limits in databases that do not exist; see RDBOptions

	Revision revision.Revision // of the keys, if a node of a cluster wrote them
	Origin   Origin            // of the keys, if a server outside a cluster wrote them
	Scripts  *scriptlog.Set    // nil: the writer stored none, as Redis 7 does
	Policies string            // see RDBHeader; only the copy of a full resync has them

	keys    examples // of what was left out
	created int64    // when an RDB file was written, by its own account, Unix ns; 0: unknown

	keptPlain bool // the sink keeps plain strings, so OtherStrings are too long
	ours      bool // a cellserver wrote the RDB file
}

// ByCellserver reports whether a cellserver wrote the RDB file.
func (f *Found) ByCellserver() bool { return f.ours }

// leaveOut counts something that is not loaded. Its key becomes an example, if there is one: a function library has no key, and
// the reader does not hold keys of an RDB file that are too long.
func (f *Found) leaveOut(counter *int64, key []byte, strict bool) error {
	*counter++
	if key != nil {
		f.keys.add(key)
	}
	switch {
	case !strict:
		return nil
	case counter == &f.Functions:
		return fmt.Errorf("it holds libraries of functions, and %w", errStrict)
	case counter == &f.OtherStrings && f.keptPlain && key != nil:
		return fmt.Errorf("it holds strings of more than %d bytes, and %w: %s; cellserver check tells more", MaxStringBytes, errStrict, quoteExample(key))
	case key == nil:
		return fmt.Errorf("it holds keys of more than %d bytes, and %w", MaxKeyBytes, errStrict)
	}
	return fmt.Errorf("it holds keys that are not limiter keys, and %w: %s; cellserver check tells more", errStrict, quoteExample(key))
}

func (f *Found) add(other *Found) {
	f.Entries += other.Entries
	f.Expired += other.Expired
	f.OtherTypes += other.OtherTypes
	f.OtherStrings += other.OtherStrings
	f.LongKeys += other.LongKeys
	f.OtherDatabases += other.OtherDatabases
	f.Functions += other.Functions
	f.ClockNanos = max(f.ClockNanos, other.ClockNanos)
	f.Revision = f.Revision.Then(other.Revision)
	f.Origin = cmp.Or(other.Origin, f.Origin)
	f.Scripts = cmp.Or(other.Scripts, f.Scripts)
	f.Policies = cmp.Or(other.Policies, f.Policies)
	f.created, f.keptPlain, f.ours = other.created, other.keptPlain, other.ours
	if other.Stream.ID != "" {
		f.Stream = other.Stream
	}
	for _, example := range other.keys {
		if len(f.keys) < maxExamples {
			f.keys = append(f.keys, example)
		}
	}
}
