package persistence

import (
	"slices"

	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// A preparedIncrement is a new increment together with a manifest that lists it. Both are synced, so
// that writes can move to the increment after a rename.
type preparedIncrement struct {
	*newIncrement
	manifest     manifest
	manifestFile *vfs.Replacement
}

// prepareIncrement creates the next increment and its manifest. Of the disk, it uses only what belongs
// to the rewrite.
func (d *disk) prepareIncrement(clockNanos int64) (*preparedIncrement, error) {
	created, err := d.createIncrement(clockNanos)
	if err != nil {
		return nil, err
	}
	next := &preparedIncrement{newIncrement: created, manifest: d.manifest}
	next.manifest.incrs = append(slices.Clone(d.manifest.incrs), created.listed)
	next.manifestFile, err = vfs.Prepare(d.place.FS, d.place.manifestPath(), next.manifest.encode())
	if err != nil {
		d.discard(created)
		return nil, err
	}
	return next, nil
}

// discardPrepared removes an increment that was never used, and its manifest.
func (d *disk) discardPrepared(unused *preparedIncrement) {
	unused.manifestFile.Abort()
	d.discard(unused.newIncrement)
}

// beginRewrite starts a base and the increment that belongs to it. That has been created ahead, unless the disk was
// waiting.
func (d *disk) beginRewrite(header RDBHeader, next *preparedIncrement) (*newBase, error) {
	d.assertManifest()
	if d.waiting {
		if next != nil {
			d.discardPrepared(next)
		}
		if err := d.replaceIncrement(header.ClockNanos); err != nil {
			return nil, err
		}
	} else if err := d.nextIncrement(next); err != nil {
		return nil, err
	}
	header.AOFBase = true
	base, err := createBaseFile(d.place.FS, d.baseTemp())
	if err != nil {
		return nil, err
	}
	return &newBase{file: base, writer: NewRDBWriter(base, header), incr: d.current}, nil
}

// cancelRewrite removes the files of a rewrite that is under way when the log is closed. The rewrite
// cannot do so itself, since their names may belong to another log by then.
func (d *disk) cancelRewrite() {
	if d.rewrite == nil {
		return
	}
	d.rewrite.doomed = ErrClosed
	d.rewrite.file.discard()
	if d.waiting {
		d.dropIncrement()
	}
}

func (d *disk) baseTemp() string { return d.place.path(vfs.TempPrefix + d.place.FileName + baseSuffix) }

// replaceIncrement starts an increment that replaces the current one, if that is not in the manifest.
func (d *disk) replaceIncrement(clockNanos int64) error {
	d.dropIncrement()
	d.earlierBytes = 0
	var err error
	switch {
	case d.prepare != nil:
		err = d.openLate()
	case d.lost:
		err = d.claim()
	}
	if err != nil {
		return err
	}
	return d.startIncrement(clockNanos)
}

// nextIncrement closes the increment and lists another. The old one must be completely safe, since it won't be the last any
// more. That is the only sync that writes wait for: the folder is left to the new increment's first one.
func (d *disk) nextIncrement(next *preparedIncrement) error {
	if d.synced < d.size || d.background != nil {
		if err := d.sync(); err != nil {
			d.discardPrepared(next)
			return err
		}
	}
	if err := next.manifestFile.Rename(); err != nil {
		_ = next.file.Close() // it may or may not be in the manifest, but it is empty
		return err
	}
	_ = d.file.Close()
	d.earlierBytes += d.size
	d.use(next.newIncrement)
	d.manifest, d.unlisted, d.isManifestUnsynced = next.manifest, "", true
	return nil
}

// carryOffset writes the replication offset of a completed base into the increment, since its record may be in one that the base
// replaces.
func (d *disk) carryOffset(written *newBase, clockNanos int64) (err error) {
	if written.doomed == nil && written.offset > 0 {
		_, err = d.append(nil, trailer{offset: written.offset}, clockNanos)
	}
	return err
}

// listBase makes a completed base the log's, and turns everything before it into history. Of the disk, it uses only what belongs to
// the rewrite.
func (d *disk) listBase(written *newBase) error {
	d.assertManifest()
	d.baseSeq++
	base := listed{name: d.place.baseName(d.baseSeq), seq: d.baseSeq, kind: typeBase}
	if err := d.place.FS.Rename(d.baseTemp(), d.place.path(base.name)); err != nil {
		return err
	}
	if err := d.place.FS.SyncDir(d.place.folder()); err != nil {
		return err
	}
	next := manifest{base: &base, incrs: []listed{written.incr}, history: slices.Clone(d.manifest.history)}
	if d.manifest.base != nil {
		next.history = append(next.history, *d.manifest.base)
	}
	for _, file := range d.manifest.incrs {
		if file.seq < written.incr.seq {
			next.history = append(next.history, file)
		}
	}
	d.unlisted = ""
	if err := writeManifest(d.place.FS, d.place.manifestPath(), &next); err != nil {
		return err
	}
	d.manifest = next
	d.place.markFinished()
	return nil
}
