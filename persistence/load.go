package persistence

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// LoadSnapshot loads an RDB file. If there is none, the error is fs.ErrNotExist.
func LoadSnapshot(fsys vfs.FS, path string, options LoadOptions, sink Sink) (*Loaded, error) {
	file, size, err := openSized(fsys, path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	loaded := &Loaded{From: path, files: []string{path}, totalBytes: size}
	_, err = loaded.rdb(path, file, options, sink)
	return loaded, err
}

func openSized(fsys vfs.FS, path string) (vfs.File, int64, error) {
	file, err := fsys.Open(path)
	if err != nil {
		return nil, 0, err
	}
	size, err := file.Size()
	if err != nil {
		return nil, 0, errors.Join(err, file.Close())
	}
	return file, size, nil
}

// rdb loads an RDB file, or the RDB part at the start of a log, and returns its length.
func (l *Loaded) rdb(path string, file vfs.File, options LoadOptions, sink Sink) (int64, error) {
	found, size, err := ReadRDB(io.NewSectionReader(file, 0, 1<<62), RDBOptions{
		NowNanos:  options.NowNanos,
		Databases: options.Databases,
		Strict:    options.Strict,
		AnyClock:  options.AnyClock,
		Shadow:    options.Shadow,
		Progress: func(bytesRead int64) error {
			if options.Progress == nil {
				return nil
			}
			return options.Progress(l.doneBytes+bytesRead, l.totalBytes)
		},
	}, sink)
	l.Found.add(&found)
	l.BaseNanos = found.ClockNanos
	if at, ok := errors.AsType[*offsetError](err); ok {
		damage := &DamageError{File: path, Offset: at.offset, Reason: at.reason.Error(), Advice: adviceDamage}
		switch {
		case errors.Is(err, errForklessResync):
			damage.Advice, damage.later = adviceSave, true
		case errors.Is(err, errUnknownKind):
			damage.Advice, damage.later = adviceLater, true
		case errors.Is(err, errClock):
			damage.Advice = adviceClock
		}
		return size, damage
	}
	var system *fs.PathError // its text includes the path
	if err != nil && !errors.As(err, &system) {
		err = fmt.Errorf("%s: %w", path, err)
	}
	return size, err
}

// LoadLog loads an append-only file: the files that the manifest lists or, without a manifest, the single file of a Redis
// before 7. If there is neither, the error is fs.ErrNotExist. Pass the result to OpenLog.
func LoadLog(place Place, options LoadOptions, sink Sink) (*Loaded, error) {
	loaded, h := &Loaded{From: "the append only file"}, newHistory(options, sink)
	m, err := readManifest(place.FS, place.manifestPath())
	switch {
	case err == nil:
		loaded.manifest = &m
		err = loaded.parts(place, h)
		return loaded, endHistory(h, place.manifestPath(), err)
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	path := filepath.Join(place.Dir, place.FileName)
	file, size, err := openSized(place.FS, path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	loaded.files, loaded.totalBytes = []string{path}, size
	part, err := loaded.part(path, typeIncremental, file, size, h)
	if err == nil && part.whole < size {
		err = loaded.torn(path, part, options)
	}
	return loaded, endHistory(h, path, err)
}

// endHistory completes the load of a log, unless the load has failed.
func endHistory(h *history, path string, err error) error {
	if err != nil {
		return err
	}
	if err := h.end(); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// parts loads the files of the manifest.
func (l *Loaded) parts(place Place, h *history) error {
	m := l.manifest
	files := m.incrs
	if m.base != nil {
		files = append([]listed{*m.base}, m.incrs...)
	}
	opened := make([]vfs.File, len(files))
	sizes := make([]int64, len(files))
	defer func() {
		for _, file := range opened {
			if file != nil {
				_ = file.Close()
			}
		}
	}()
	for i, listing := range files {
		var err error
		if opened[i], sizes[i], err = openSized(place.FS, place.path(listing.name)); err != nil {
			// The error is not wrapped: a missing file must not be mistaken for a missing log.
			return fmt.Errorf("%w: %s lists %q, which can't be opened: %v", ErrDamage, place.manifestPath(), listing.name, withoutPath(err))
		}
		l.files = append(l.files, place.path(listing.name))
		l.totalBytes += sizes[i]
	}
	for i, listing := range files {
		h.laterFiles = append(h.laterFiles, logFile{place.path(listing.name), opened[i], sizes[i]})
	}
	for i, listing := range files {
		h.laterFiles = h.laterFiles[1:]
		path := place.path(listing.name)
		before := l.Records + l.OtherCommands
		part, err := l.part(path, listing.kind, opened[i], sizes[i], h)
		if err != nil {
			return err
		}
		if l.TornFile != "" && (l.Records+l.OtherCommands > before || part.whole < part.size) {
			whole := sizes[i-1] - l.TornBytes
			return &DamageError{File: l.TornFile, Offset: whole,
				Reason: "it ends in the middle of a command, and " + listing.name + " goes on after it", Advice: adviceDamage}
		}
		if part.whole < part.size {
			if err := l.torn(path, part, h.options); err != nil {
				return err
			}
		}
		if listing.kind == typeBase {
			l.baseBytes = part.whole
		} else {
			l.incrs = append(l.incrs, part)
		}
	}
	l.wantsBase = l.TornFile != "" && m.base != nil && l.TornFile == place.path(m.base.name)
	return nil
}

// withoutPath removes the path from an error about a file whose name its reader already sees.
func withoutPath(err error) error {
	var system *fs.PathError
	if errors.As(err, &system) {
		return system.Err
	}
	return err
}

// part loads one file, in whatever format, and returns how much of it is intact. kind is its type in the manifest.
func (l *Loaded) part(path string, kind byte, file vfs.File, size int64, h *history) (loadedFile, error) {
	start := int64(0)
	head := make([]byte, len(compactMagic))
	n, _ := file.ReadAt(head, 0)
	isCompact := kind == typeCompact || string(head[:n]) == compactMagic
	if !isCompact && startsRDB(string(head[:min(n, len(rdbMagic))])) {
		var err error
		if start, err = l.rdb(path, file, h.options, h.applier.Sink); err != nil {
			return loadedFile{}, err
		}
		h.baseNanos = l.created
	}
	r := newAOFReader(path, file, start, size)
	r.loaded, r.history, r.options, r.applier = l, h, h.options, h.applier
	r.applier.Source, r.applier.ChangeScripts = l, l.changeScripts
	l.keptPlain = r.applier.keepsPlain()
	r.applier.Restart(0)
	defer func() { l.doneBytes += size }()
	if !isCompact {
		err := r.all()
		return loadedFile{size: size, whole: r.whole}, err
	}
	compact := &compactReader{aofReader: r}
	err := compact.all()
	return loadedFile{size: size, whole: r.whole, takesMore: kind == typeCompact && r.whole > 0, seed: compact.header.seed}, err
}

// torn records a torn tail, or refuses it.
func (l *Loaded) torn(path string, part loadedFile, options LoadOptions) error {
	if !options.TruncatedOK {
		return &DamageError{File: path, Offset: part.whole, Reason: "it ends in the middle of " + l.TornIn, Advice: adviceTorn}
	}
	l.TornFile, l.TornBytes = path, part.size-part.whole
	return nil
}
