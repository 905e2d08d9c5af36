package watch

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

const (
	pollInterval = 400 * time.Millisecond

	// quietPolls is how many polls must find a change as it was before it is applied. Half a file
	// may well be valid, with half the rules.
	quietPolls = 2
)

// A Watcher reads rule files again when they change. Its methods must not be called concurrently.
type Watcher struct {
	paths          []string
	ignoreDotFiles bool

	streams map[string][]byte // what pipes gave, by path

	// What the last read saw.
	seen       listing
	unopenable []string

	stale bool // the files have differed from seen since then, even if they look the same again
}

// New returns a Watcher for what [Read] reads with the same arguments.
func New(paths []string, ignoreDotFiles bool) *Watcher {
	return &Watcher{paths: slices.Clone(paths), ignoreDotFiles: ignoreDotFiles, streams: map[string][]byte{}}
}

// Read is like the function [Read]. Run reports any change from what it saw, however long after.
func (w *Watcher) Read() ([]*rules.File, error) {
	for range maxAttempts {
		if r, ok := w.read(w.scan()); ok {
			return w.remember(r)
		}
	}
	w.stale = true
	return nil, errChanging
}

// Run calls apply with the result of a read, once for each change, about a second after the files
// have come to rest. A signal on force has them read at once, and apply is told so. Run returns when
// ctx ends.
func (w *Watcher) Run(ctx context.Context, force <-chan os.Signal, apply func(files []*rules.File, err error, isForced bool)) {
	// Unlike a ticker, the timer keeps polls apart after a slow apply.
	timer := time.NewTimer(pollInterval)
	defer timer.Stop()
	var previous listing
	quiet := 0
	for {
		select {
		case <-ctx.Done():
			return
		case <-force:
			files, err := w.Read()
			apply(files, err, true)
		case <-timer.C:
			present := w.scan()
			if quiet++; !present.equal(previous) {
				previous, quiet = present, 0
			}
			w.stale = w.stale || !present.equal(w.seen)
			if quiet >= quietPolls && (w.stale || w.opensNow()) {
				if r, ok := w.read(present); ok {
					files, err := w.remember(r)
					apply(files, err, false)
				}
			}
		}
		timer.Reset(pollInterval)
	}
}

func (w *Watcher) scan() listing { return scan(w.paths, w.ignoreDotFiles) }

func (w *Watcher) remember(r reading) ([]*rules.File, error) {
	w.seen, w.unopenable, w.stale = r.listing, r.unopenable, false
	return r.files, r.err
}

// opensNow reports whether a file opens that did not at the last read. A listing does not show that
// a file has a new owner, or that a shortage of file descriptors is over.
func (w *Watcher) opensNow() bool {
	return slices.ContainsFunc(w.unopenable, func(path string) bool {
		file, err := open(path)
		if err == nil {
			file.Close()
		}
		return err == nil
	})
}
