package persistence

import (
	"bytes"
	"errors"
	"io/fs"
	"slices"
	"time"
)

// This file detects that another program has removed, replaced or changed the files of a log in use. Writing and syncing still
// succeed then, but a start would find nothing, or the wrong data.

// lookEvery is how often the names of all files are checked. Persist and each write under Always check only the increment, which
// takes one system call.
const lookEvery = int64(time.Second)

// look abandons the log unless the files that a start would need still have their names and the manifest lists them. If it
// can't find out, it assumes that all is well.
func (d *disk) look() error {
	d.assertIncrement()
	d.assertManifest()
	if d.file == nil || d.waiting {
		return nil
	}
	if err := d.intact(); err != nil {
		return err
	}
	if named, err := d.place.FS.Names(d.place.path(d.current.name), d.file); err == nil && !named {
		return d.lose(d.place.path(d.current.name))
	}
	path := d.place.manifestPath()
	switch listed, err := readManifest(d.place.FS, path); {
	case errors.Is(err, fs.ErrNotExist) || errors.Is(err, ErrDamage):
		return d.lose(path)
	case err == nil && !bytes.Equal(listed.encode(), d.manifest.encode()):
		return d.lose(path)
	}
	names, err := d.place.FS.List(d.place.folder())
	if err != nil {
		return nil
	}
	files := slices.Clone(d.manifest.incrs)
	if d.manifest.base != nil {
		files = append(files, *d.manifest.base)
	}
	for _, file := range files {
		if !slices.Contains(names, file.name) {
			return d.lose(d.place.path(file.name))
		}
	}
	return nil
}

// claim locks the folder again after files were lost. It may be a different folder now, or missing.
func (d *disk) claim() error {
	if err := d.place.FS.MakeDir(d.place.folder()); err != nil {
		return err
	}
	if err := d.place.FS.SyncDir(d.place.Dir); err != nil {
		return err
	}
	if d.lock != nil {
		_ = d.lock.Close() // the folder may be gone
	}
	var err error
	if d.lock, err = d.place.FS.Lock(d.place.folder()); err != nil {
		d.lock = nil
		return err
	}
	d.lost = false
	return nil
}

// unlock releases the folder for others.
func (d *disk) unlock() error {
	if d.lock == nil {
		return nil
	}
	return d.lock.Close()
}
