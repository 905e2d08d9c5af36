package server

import (
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// A fileFault is what happens to the data files of a node that is down.
type fileFault string

const (
	filesLost    fileFault = "are lost"
	filesDamaged fileFault = "are damaged"
	filesCut     fileFault = "are cut short"
	filesOlder   fileFault = "are from an older backup"
)

var fileFaults = []fileFault{filesLost, filesDamaged, filesCut, filesOlder}

// unrecordedCalls are made in the time by which nodes.conf may be behind the AOF.
const unrecordedCalls = 8 * 5

// readFiles returns the AOF, the snapshot and the named files, by their paths.
func (n *testNode) readFiles(names ...string) map[string][]byte {
	inAOF, _ := n.disk.List(n.config.Path("appendonlydir"))
	for _, name := range inAOF {
		names = append(names, filepath.Join("appendonlydir", name))
	}
	files := map[string][]byte{}
	for _, name := range append(names, "dump.rdb") {
		if file, err := n.disk.Open(n.config.Path(name)); err == nil {
			files[n.config.Path(name)], _ = io.ReadAll(file)
		}
	}
	return files
}

// replaceFiles removes the AOF and the snapshot, and writes other files.
func (n *testNode) replaceFiles(files map[string][]byte) {
	for path := range n.readFiles() {
		_ = n.disk.Remove(path)
	}
	for path, content := range files {
		if err := vfs.Replace(n.disk, path, content); err != nil {
			n.cluster.t.Error(err)
		}
	}
}

func (n *testNode) spoil(fault fileFault, backup map[string][]byte) {
	n.cluster.note("the files of %s %s", n, fault)
	files := n.readFiles()
	for path, content := range files {
		switch {
		case fault == filesCut && !strings.HasSuffix(path, ".base.rdb") && !strings.HasSuffix(path, ".manifest"):
			files[path] = content[:len(content)/2]
		case fault == filesDamaged && strings.HasSuffix(path, ".rdb") && len(content) > 0:
			content[len(content)-1]++
		}
	}
	n.replaceFiles(map[fileFault]map[string][]byte{filesOlder: backup, filesCut: files, filesDamaged: files}[fault])
}

// startUntilUp starts a node until it has loaded its files, and does what an error about damage advises.
func (n *testNode) startUntilUp() {
	logged := len(n.log())
	for s := n.server(); s == nil || s.store.IsLoading(); s = n.server() {
		if n.hasExited() {
			if strings.Contains(n.log()[logged:], "move appendonlydir and dump.rdb aside") {
				n.replaceFiles(nil)
			}
			n.start()
		}
		time.Sleep(500 * time.Millisecond)
	}
}

// noteSpoiled says that a node's files no longer count. What it had recorded as saved must still survive,
// as far as another node's files have it.
func (l *faultLedger) noteSpoiled(n *testNode) {
	l.mu.Lock()
	defer l.mu.Unlock()
	own := l.copies[n]
	recorded := own.saved - unrecordedCalls
	own.saved, own.isSpoiled, own.isLeftBehind, own.spoiledAt = 0, true, false, time.Now()
	best := slices.MaxFunc(slices.Collect(maps.Values(l.copies)), func(a, b *ledgerCopy) int { return a.saved - b.saved })
	if own.server == l.last().by {
		l.floor = max(l.floor, min(recorded, best.saved))
	}
}
