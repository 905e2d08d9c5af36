package persistence

import (
	"errors"
	"io/fs"
)

// OpenLog continues a log where it ended. If there is none (found is nil), or only one in the old single-file format, the log
// waits for a first rewrite: see RewriteDue. The log has the folder to itself until Close.
func OpenLog(place Place, settings Settings, found *Loaded, nowNanos int64) (*Log, error) {
	l := newLog(place, settings, nowNanos)
	err := l.disk.claim()
	if err != nil {
		return nil, err
	}
	switch {
	case found == nil || found.manifest == nil:
		err = l.disk.begin()
	case found.wantsBase:
		l.disk.take(found)
		l.disk.waiting = true
	default:
		l.disk.take(found)
		err = l.disk.resume(found, nowNanos)
	}
	if err != nil {
		return nil, errors.Join(err, l.disk.unlock())
	}
	l.updateSizes()
	l.disk.locks = &l.logLocks
	return l, nil
}

// FailingLog stands in for a log that could not be opened because of cause. It behaves like a log whose
// disk has failed, so it asks for rewrites until one succeeds. Each calls prepare and opens the folder
// first, until that has worked once. The files stay as they are until a new base replaces them.
func FailingLog(place Place, settings Settings, cause error, prepare func() error, nowNanos int64) *Log {
	l := newLog(place, settings, nowNanos)
	l.err = cause
	l.disk.waiting, l.disk.prepare = true, prepare
	l.updateSizes()
	l.disk.locks = &l.logLocks
	return l
}

func newLog(place Place, settings Settings, nowNanos int64) *Log {
	l := &Log{place: place, settings: settings, schedule: schedule{rewriteWait: retryEvery}}
	l.writesThrough = func() bool { return false }
	l.free.L = &l.mu
	l.always.Store(settings.Policy == Always)
	l.tell(nowNanos)
	l.disk.place = &l.place
	return l
}

// openLate opens the folder of a FailingLog.
func (d *disk) openLate() error {
	if err := d.prepare(); err != nil {
		return err
	}
	if err := d.claim(); err != nil {
		return err
	}
	if err := d.begin(); err != nil {
		err = errors.Join(err, d.unlock()) // the next prepare may need the lock
		d.lock = nil
		return err
	}
	d.prepare = nil
	return nil
}

// begin makes the disk wait for the first rewrite. It overwrites nothing: a log that was turned off remains valid until the
// rewrite has replaced it, and files without a manifest may be all that is left of an older log.
func (d *disk) begin() (err error) {
	d.waiting = true
	d.manifest, err = readManifest(d.place.FS, d.place.manifestPath())
	if !errors.Is(err, fs.ErrNotExist) {
		d.baseSeq, d.incrSeq = d.manifest.lastSeqs()
		return err
	}
	names, err := d.place.FS.List(d.place.folder())
	if err != nil {
		return err
	}
	d.baseSeq, d.incrSeq = d.place.lastSeqsOf(names)
	return d.place.markUnfinished()
}

// take makes the loaded files the disk's.
func (d *disk) take(found *Loaded) {
	d.manifest = *found.manifest
	d.baseSeq, d.incrSeq = d.manifest.lastSeqs()
	d.baseBytes = found.baseBytes
	d.place.markFinished() // a crash may have come right after the first manifest
}

// resume cuts off torn tails and opens the last increment.
func (d *disk) resume(found *Loaded, nowNanos int64) error {
	// The last process may have been killed before it synced the manifest's name.
	if err := d.place.FS.SyncDir(d.place.folder()); err != nil {
		return err
	}
	for i, file := range d.manifest.incrs {
		size := found.incrs[i].whole
		goOn := i == len(d.manifest.incrs)-1 && found.incrs[i].takesMore
		if !goOn && size == found.incrs[i].size {
			d.earlierBytes += size
			continue
		}
		opened, err := d.place.FS.Append(d.place.path(file.name))
		if err != nil {
			return err
		}
		if err = opened.Truncate(size); err == nil {
			err = opened.Sync()
		}
		if err == nil && goOn {
			d.file, d.current, d.size, d.synced = opened, file, size, size
			d.encoder.seed = found.incrs[i].seed
			break
		}
		d.earlierBytes += size
		if err = errors.Join(err, opened.Close()); err != nil {
			return err
		}
	}
	if d.file == nil {
		if err := d.listIncrement(nowNanos); err != nil {
			return err
		}
	}
	d.removeHistory()
	d.rewriteBytes = d.total()
	return nil
}
