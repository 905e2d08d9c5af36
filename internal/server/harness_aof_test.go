package server

import (
	"fmt"
	"strings"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/persistence"
)

// A changeList is a sink that notes each change, as in "store 0 key", "delete 0 key" and "flush 0".
type changeList struct {
	persistence.Sink
	changes []string
}

func (l *changeList) note(words ...any) {
	l.changes = append(l.changes, strings.TrimSpace(fmt.Sprintln(words...)))
}

func (l *changeList) Store(db int, key []byte, _ int64)          { l.note("store", db, string(key)) }
func (l *changeList) StoreString(db int, key, _ []byte, _ int64) { l.note("store", db, string(key)) }
func (l *changeList) Delete(db int, key []byte)                  { l.note("delete", db, string(key)) }
func (l *changeList) Flush(db int)                               { l.note("flush", db) }

// changesIn returns the changes that the AOF in a folder has now. It may miss some while a rewrite replaces the files.
func changesIn(folder string) []string {
	list := &changeList{Sink: persistence.Discard(func([]byte) bool { return true })}
	place := persistence.Place{FS: vfs.OS{}, Dir: folder, FileName: "appendonly.aof"}
	_, _ = persistence.LoadLog(place, persistence.LoadOptions{Databases: engine.Databases, TruncatedOK: true}, list)
	return list.changes
}

func changesInAOF(s *Server) []string { return changesIn(s.config().Path(s.config().AppendDirname)) }

// countInAOF returns how many changes in the AOF name a key.
func countInAOF(s *Server, key string) int {
	return strings.Count(strings.Join(changesInAOF(s), "\n"), key)
}
