package persistence

import (
	"slices"

	"github.com/cellserver/cellserver/internal/vfs"
)

// beginRewrite starts a base and the increment that belongs to it.
func (d *disk) beginRewrite(header RDBHeader) (*newBase, error) {
	if d.waiting {
		if err := d.replaceIncrement(header.ClockNanos); err != nil {
			return nil, err
		}
	} else if err := d.nextIncrement(header.ClockNanos); err != nil {
		return nil, err
	}
	header.AOFBase = true
	base, err := d.place.FS.Create(d.baseTemp())
	if err != nil {
		return nil, err
	}
	return &newBase{file: base, writer: NewRDBWriter(base, header), incr: d.current}, nil
}

func (d *disk) baseTemp() string { return d.place.path(vfs.TempPrefix + d.place.FileName + baseSuffix) }

// replaceIncrement starts an increment that replaces the current one, if that is not in the manifest.
func (d *disk) replaceIncrement(clockNanos int64) error {
	d.dropIncrement()
	d.earlierBytes = 0
	if d.lost {
		if err := d.claim(); err != nil {
			return err
		}
	}
	return d.startIncrement(clockNanos)
}

// nextIncrement closes the increment and lists another. The old one must be completely safe, since it won't be the last any
// more.
func (d *disk) nextIncrement(clockNanos int64) error {
	if err := d.sync(); err != nil {
		return err
	}
	ended, current, size := d.file, d.current, d.size
	if err := d.startIncrement(clockNanos); err != nil {
		return err
	}
	listing := d.manifest
	listing.incrs = append(slices.Clone(d.manifest.incrs), d.current)
	d.unlisted = ""
	if err := writeManifest(d.place.FS, d.place.manifestPath(), &listing); err != nil {
		_ = d.file.Close() // it may or may not be in the manifest, but it is empty
		d.file, d.current, d.size, d.synced = ended, current, size, size
		return err
	}
	d.manifest = listing
	d.earlierBytes += size
	_ = ended.Close()
	return nil
}

// finishRewrite makes a completed base the log's, and turns everything before it into history.
func (d *disk) finishRewrite(written *newBase, clockNanos int64) error {
	if written.doomed != nil {
		return written.doomed
	}
	if written.offset > 0 { // its record may be in an increment that the base replaces
		if _, err := d.append(nil, written.offset, Settings{}, clockNanos); err != nil {
			return err
		}
	}
	if err := d.sync(); err != nil {
		return err
	}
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
	d.waiting = false
	d.baseBytes, d.earlierBytes = written.writer.Written(), 0
	d.rewriteBytes = d.total()
	return nil
}
