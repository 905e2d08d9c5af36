package persistence

import (
	"errors"
	"fmt"
	"io"

	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/internal/sys/vfs"
)

const (
	// recordsAtOnce and writeBytes limit how much is encoded before it is written.
	recordsAtOnce = 4096
	writeBytes    = 1 << 20
)

// errNoIncrement says why nothing is written between a failed sync and the rewrite that makes up for it.
var errNoIncrement = errors.New("the increment was given up, a rewrite is to come")

// disk is the part of a log that is on disk. Only the goroutine that has acquired the log uses it, except that
// manifest, unlisted and the sequence numbers belong to the rewrite, which holds Log.listing to change them.
type disk struct {
	place    *Place
	locks    *logLocks // nil while OpenLog has the log to itself
	isClosed bool      // by Close, which holds listing
	lock     io.Closer // on the folder; nil: the log does not have it
	lost     bool      // another program may have removed or changed files, or the folder
	manifest manifest
	baseSeq  int64 // highest used
	incrSeq  int64

	// prepare is nil once the folder has been opened: see FailingLog.
	prepare func() error

	// file is the increment being written, or nil if the last one was abandoned. Its first size bytes are complete blocks, and
	// the first synced bytes of those are safe.
	file    vfs.File
	current listed
	size    int64
	synced  int64

	// answered is how much of file clients may have replies for, although it is not synced.
	answered int64

	background *backgroundSync // of file; nil: none

	// isManifestUnsynced means that a power cut may bring back a manifest without file. So the next sync
	// must include the folder.
	isManifestUnsynced bool

	// unlisted is the name of the increment while no manifest can contain it, not even one whose writing failed with an unknown
	// result.
	unlisted string

	// waiting means that the files on disk do not match what the log should hold, and won't until a rewrite is complete. The
	// increment, if there is one, is not in the manifest yet.
	waiting bool

	baseBytes    int64
	earlierBytes int64 // in increments before file
	rewriteBytes int64 // in all files after the last rewrite
	encoder      encoder
	rewrite      *newBase // under way
}

// newBase is the output of a rewrite in progress.
type newBase struct {
	file   *baseFile
	writer *RDBWriter
	incr   listed // the first increment that belongs to it
	offset int64  // the log's replication offset when the rewrite began
	doomed error  // why it can no longer become the log's base

	position uint64 // of the log when the rewrite began
	isLast   bool   // see FinishLast

	revision revision.Revision // in its header
}

// A trailer says how far the changes before it reach. A zero field is not written.
type trailer struct {
	offset   int64
	revision revision.Revision
}

// append writes the items and then the trailer. If it fails, the file is as it was before, or abandoned.
func (d *disk) append(items []item, end trailer, clockNanos int64) (records uint64, err error) {
	d.assertIncrement()
	if d.file == nil {
		return 0, errNoIncrement
	}
	d.encoder.begin(clockNanos, d.synced)
	start := d.size
	if records, err = d.write(items, end); err != nil {
		d.size = start
		if cutErr := d.file.Truncate(start); cutErr != nil {
			d.giveUp()
		}
		return 0, err
	}
	return records, nil
}

func (d *disk) write(items []item, end trailer) (records uint64, err error) {
	e := &d.encoder
	for _, i := range items {
		if i.script != nil {
			e.script(i.script)
			continue
		}
		if i.batch == nil {
			if i.swapped {
				e.swap(i.db, i.with)
			} else {
				e.flush(i.db)
			}
			records++
			continue
		}
		if !i.continues {
			e.endFull()
		}
		for from := 0; from < len(i.batch.records); from += recordsAtOnce {
			to := min(from+recordsAtOnce, len(i.batch.records))
			e.batch(i.batch, from, to)
			if e.finished >= writeBytes {
				if err := d.drain(); err != nil {
					return 0, err
				}
			}
		}
		records += uint64(len(i.batch.records))
	}
	if end.offset > 0 {
		e.offset(end.offset)
	}
	if !end.revision.IsZero() {
		e.revision(end.revision)
	}
	e.end()
	return records, d.drain()
}

// drain writes the finished blocks.
func (d *disk) drain() error {
	e := &d.encoder
	if e.finished == 0 {
		return nil
	}
	n, err := d.file.Write(e.buf[:e.finished])
	d.size += int64(n)
	e.drop()
	return err
}

// sync makes the increment safe, or abandons it: after a failed sync, there is no telling which parts are on disk, and the next
// sync may succeed without them.
func (d *disk) sync() error {
	d.assertIncrement()
	if err := d.awaitSync(); err != nil {
		return err
	}
	sync := d.nextSync()
	if err := sync(); err != nil {
		d.giveUp()
		return err
	}
	d.synced, d.isManifestUnsynced = d.size, false
	return nil
}

// nextSync returns a function that makes safe what has been written so far. It may run while others use
// the disk.
func (d *disk) nextSync() func() error {
	file, lock, withFolder := d.file, d.lock, d.isManifestUnsynced
	return func() error {
		if err := file.Sync(); err != nil || !withFolder {
			return err
		}
		return vfs.SyncLockedDir(d.place.FS, d.place.folder(), lock)
	}
}

// giveUp closes the increment. A rewrite must replace it. A rewrite already under way is useless, since it relies on the
// increment.
func (d *disk) giveUp() {
	d.assertIncrement()
	// This may fail: the next load treats everything beyond the safe part as a torn tail. What was
	// answered stays, since it is promised to outlive the process.
	_ = d.file.Truncate(max(d.synced, d.answered))
	d.closeIncrement()
}

// closeIncrement closes the increment, which is then of no use until a rewrite.
func (d *disk) closeIncrement() {
	d.assertIncrement()
	_ = d.file.Close()
	d.file, d.background = nil, nil
	d.earlierBytes += d.synced
	d.size, d.synced = 0, 0
	d.waiting = true
	if d.rewrite != nil {
		d.rewrite.doomed = errNoIncrement
	}
}

// outdate ends the increment, because the keyspace has been replaced. A rewrite must follow.
func (d *disk) outdate() {
	d.assertIncrement()
	if d.file != nil && d.sync() == nil {
		d.closeIncrement()
		if d.rewrite != nil {
			d.rewrite.doomed = ErrSwapped // which is no fault of the disk
		}
	}
	d.waiting = true
}

// dropIncrement removes an increment whose base was never completed.
func (d *disk) dropIncrement() {
	d.assertIncrement()
	if d.file != nil {
		_ = d.file.Close()
	}
	if d.unlisted != "" {
		_ = d.place.FS.Remove(d.place.path(d.unlisted))
	}
	d.file, d.background, d.unlisted = nil, nil, ""
	d.size, d.synced = 0, 0
}

func (d *disk) total() int64 { return d.baseBytes + d.earlierBytes + d.size }

// errLost says why such a log is abandoned. A rewrite makes up for it, as after a failed sync.
var errLost = errors.New("the file was removed or changed by another program")

// intact abandons the log unless the increment still has its name and is exactly as long as what was written to it.
func (d *disk) intact() error {
	if d.file == nil {
		return nil
	}
	if size, named, err := d.file.Status(); err == nil && (!named || size != d.size) {
		return d.lose(d.place.path(d.current.name))
	}
	return nil
}

// lose abandons the log because of a file, and leaves the remaining files to the program that changed it.
func (d *disk) lose(path string) error {
	d.closeIncrement()
	d.lost = true
	return fmt.Errorf("%s: %w", path, errLost)
}

// A newIncrement is an increment whose name and header are on disk. It is not in the manifest yet.
type newIncrement struct {
	listed
	file vfs.File
	seed uint32
}

// createIncrement creates the next increment. Of the disk, it uses only incrSeq.
func (d *disk) createIncrement(clockNanos int64) (*newIncrement, error) {
	d.assertManifest()
	d.incrSeq++
	next := &newIncrement{listed: listed{name: d.place.incrName(d.incrSeq), seq: d.incrSeq, kind: typeCompact}}
	var err error
	if next.file, err = d.place.FS.Create(d.place.path(next.name)); err != nil {
		return nil, err
	}
	head, header := appendFileHeader(nil, clockNanos)
	next.seed = header.seed
	if _, err = next.file.Write(head); err == nil {
		err = next.file.Sync()
	}
	if err == nil {
		err = d.place.FS.SyncDir(d.place.folder())
	}
	if err != nil {
		d.discard(next)
		return nil, err
	}
	return next, nil
}

// discard removes an increment that was never used.
func (d *disk) discard(unused *newIncrement) {
	d.assertManifest()
	_ = unused.file.Close()
	_ = d.place.FS.Remove(d.place.path(unused.name))
}

// use makes an increment the one being written.
func (d *disk) use(next *newIncrement) {
	d.assertIncrement()
	d.file, d.current, d.size, d.synced = next.file, next.listed, int64(fileHeaderBytes), int64(fileHeaderBytes)
	d.answered, d.encoder.seed = 0, next.seed
	d.unlisted = next.name
}

// startIncrement creates the next increment and makes it the one being written.
func (d *disk) startIncrement(clockNanos int64) error {
	next, err := d.createIncrement(clockNanos)
	if err == nil {
		d.use(next)
	}
	return err
}

func (d *disk) close() error {
	d.assertIncrement()
	if d.file == nil {
		return nil
	}
	err := d.sync()
	if d.file != nil {
		err = errors.Join(err, d.file.Close())
		d.file = nil
	}
	return err
}

// listIncrement starts an increment and adds it to the manifest.
func (d *disk) listIncrement(nowNanos int64) error {
	if err := d.startIncrement(nowNanos); err != nil {
		return err
	}
	d.manifest.incrs = append(d.manifest.incrs, d.current)
	d.unlisted = ""
	return writeManifest(d.place.FS, d.place.manifestPath(), &d.manifest)
}

// removeHistory removes files that are no longer needed.
func (d *disk) removeHistory() {
	if len(d.manifest.history) > 0 {
		d.removeFiles(d.manifest.history, nil)
		d.unlistHistory()
	}
}

func (d *disk) removeFiles(files []listed, pause func() bool) {
	for _, file := range files {
		_ = vfs.RemoveSlowly(d.place.FS, d.place.path(file.name), pause)
	}
}

// unlistHistory takes the removed files out of the manifest. Of the disk, it uses only that.
func (d *disk) unlistHistory() {
	d.assertManifest()
	left := d.manifest
	left.history = nil
	if writeManifest(d.place.FS, d.place.manifestPath(), &left) == nil {
		d.manifest = left
	}
}
