package persistence

import (
	"errors"
	"slices"
)

// This file ends a log in a form that Redis and earlier releases can open.

// errNotLast refuses to drop an increment that a base does not make up for.
var errNotLast = errors.New("keys have changed during the last rewrite")

// FinishLast is Finish for a rewrite during which nothing was appended, and after which only Close follows.
// It leaves the base with an empty increment of commands. So the base's header must have the replication
// offset. After an error, the log is as complete as before.
func (r *Rewrite) FinishLast() error {
	r.base.isLast = true
	return r.Finish(nil)
}

// emptyIncrement closes the increment of a last base, and turns it into one of commands. The manifest may
// go on calling it compact, since a file without a header is read as empty.
func (d *disk) emptyIncrement(last *newBase) error {
	d.assertIncrement()
	if last.doomed != nil {
		return last.doomed
	}
	if err := errors.Join(d.intact(), d.awaitSync()); err != nil {
		return err
	}
	err := errors.Join(d.file.Truncate(0), d.file.Sync(), d.file.Close())
	d.file, d.size, d.synced = nil, 0, 0
	last.incr.kind = typeIncremental
	return err
}

// IsCompact reports whether the AOF in a place has an increment that only this release and later ones can read.
func IsCompact(place Place) bool {
	m, _ := readManifest(place.FS, place.manifestPath())
	return slices.ContainsFunc(m.incrs, func(file listed) bool { return file.kind == typeCompact })
}
