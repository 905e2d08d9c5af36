package server

import (
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/resp"
)

// This file has the commands that change the stored scripts, which package scriptstore keeps.

var firstShard = []int{0}

func scriptLoad(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	s := l.server
	program, err := s.scripts.Load(args[2])
	if err != nil {
		w.Error(err.Error())
		return
	}
	l.changeScripts(firstShard, func() {
		if s.isReplica() {
			s.store.Scripts.AddLater(program)
		} else {
			s.store.Scripts.Add(program, args[2])
		}
	})
	w.BulkString(program.SHA())
}

// scriptFlush answers SCRIPT FLUSH [ASYNC|SYNC], which are the same here, since neither takes time.
func scriptFlush(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	if len(args) > 3 || len(args) == 3 && !argv.Is(args[2], "ASYNC") && !argv.Is(args[2], "SYNC") {
		w.Error("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
		return
	}
	s := l.server
	s.memory.LetGo(s.scripts.CacheBytes())
	l.changeScripts(firstShard, func() {
		if s.isReplica() {
			s.store.Scripts.FlushCached()
		} else {
			s.store.Scripts.Flush()
		}
	})
	w.OK()
}

// storeLoadedScripts stores the scripts that clients loaded while this master was a replica. The caller has all shards.
func (s *Server) storeLoadedScripts() {
	if !s.isReplica() && s.store.Scripts.Promote() {
		s.shards.At(0).HandOver(s.clock.Now())
		s.wakeFeeders()
	}
}

// sendMissingScripts repeats in the stream the scripts that are not on the list of a replica that has resumed.
func (l *loop) sendMissingScripts(list []byte) {
	if list == nil {
		return // from a Redis, an earlier release or a full store
	}
	l.changeScripts(firstShard, func() {
		if !l.server.isReplica() { // a replica cannot add to its master's stream
			l.server.store.Scripts.RecordMissing(list)
		}
	})
}

// changeScripts makes a change on some shards, which include the first, and writes it to the AOF before the reply. Outside a transaction, neither
// a failing disk nor a missing replica fails the command, because some limiters never repeat it. The first
// call that is synced or confirmed afterwards covers the change too.
func (l *loop) changeScripts(shards []int, change func()) {
	before := l.stepped
	l.exclusively(shards, change)
	if l.stepped != before {
		l.stepped = before
		l.server.writeAOF()
		l.server.wakeFeeders()
	}
}

// recordScript passes a change of the scripts on, like that of a key. The caller has the first shard.
func (s *Server) recordScript(words [][]byte) {
	if aof := s.store.AOF(); aof != nil {
		aof.AppendScriptRecord(words)
	}
	s.shards.At(0).Tell(words)
	s.shards.CountOtherChange()
}
