package persistence

import (
	"errors"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// This file tells an AOF that has lost its manifest from one that never got its first. Both leave the same
// files, so a new AOF has an empty file beside it until its first manifest is written.

const unfinishedSuffix = ".unfinished"

// emptyTextBytes is more than an increment of 1.1.0 has without any record, and less than it has with one.
const emptyTextBytes = 100

// ErrLostManifest means that a folder has files of an AOF, but not the manifest that lists them.
var ErrLostManifest = errors.New("the manifest is missing")

// markUnfinished must come before the first file of a new AOF.
func (p *Place) markUnfinished() error {
	file, err := p.FS.Create(p.path(p.FileName + unfinishedSuffix))
	if err != nil {
		return err
	}
	return errors.Join(file.Close(), p.FS.SyncDir(p.folder()))
}

// markFinished must follow a manifest that is on disk. If it fails, the next start repeats it.
func (p *Place) markFinished() { _ = p.FS.Remove(p.path(p.FileName + unfinishedSuffix)) }

// lastSeqsOf returns the highest sequence numbers of the bases and increments among the names.
func (p *Place) lastSeqsOf(names []string) (base, incr int64) {
	for _, name := range names {
		if seq, ok := p.seqOf(name, baseSuffix); ok {
			base = max(base, seq)
		}
		if seq, ok := p.seqOf(name, incrSuffix); ok {
			incr = max(incr, seq)
		}
	}
	return base, incr
}

// CheckManifest returns ErrLostManifest or nil. It leaves other trouble to LoadLog.
func CheckManifest(place Place) error {
	names, _ := place.FS.List(place.folder())
	if slices.Contains(names, place.FileName+manifestSuffix) || slices.Contains(names, place.FileName+unfinishedSuffix) {
		return nil
	}
	base, incr := place.lastSeqsOf(names)
	asideBase, asideIncr := place.lastSeqsAside(names)
	if base > asideBase {
		return ErrLostManifest
	}
	// Releases up to 1.1.0 did not mark a new AOF. Their first rewrite had not begun or not ended if the
	// increment is empty, or if the only base is a temporary one.
	if incr <= asideIncr || slices.Contains(names, vfs.TempPrefix+place.FileName+baseSuffix) {
		return nil
	}
	for _, name := range names {
		if seq, ok := place.seqOf(name, incrSuffix); ok && seq > asideIncr && !place.isEmptyIncrement(name) {
			return ErrLostManifest
		}
	}
	return nil
}

// lastSeqsAside returns the highest sequence numbers of the AOFs that SetAOFAside has renamed.
func (p *Place) lastSeqsAside(names []string) (base, incr int64) {
	for _, name := range names {
		if strings.HasPrefix(name, p.FileName+unloadedSuffix) && strings.HasSuffix(name, manifestSuffix) {
			m, _ := readManifest(p.FS, p.path(name)) // a damaged one accounts for nothing
			itsBase, itsIncr := m.lastSeqs()
			base, incr = max(base, itsBase), max(incr, itsIncr)
		}
	}
	return base, incr
}

func (p *Place) isEmptyIncrement(name string) bool {
	file, size, err := openSized(p.FS, p.path(name))
	if err != nil {
		return false
	}
	defer file.Close()
	if _, err := readFileHeader(file); err == nil {
		return size == int64(fileHeaderBytes)
	}
	return size < emptyTextBytes
}
