package server

import (
	"fmt"
	"slices"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/resp"
)

// This file says who may use a database other than 0. In a cluster, only the keys of database 0 move
// with their slots. So the others are for standalone-port, and need a cluster with one master.

const errSelectInCluster = argv.ReplyError("ERR SELECT is not allowed in cluster mode")

func selectDB(l *loop, s *session, args [][]byte, w *resp.Writer) {
	db, err := l.server.keys.ParseDB(args[1])
	if err == nil {
		err = l.checkSelect(s, db)
	}
	if err != nil {
		l.client.noteRefusedSelect(args[1])
		w.Error(err.Error())
		return
	}
	s.db = db
	w.OK()
}

func (l *loop) checkSelect(s *session, db int) error {
	switch {
	case db == 0 || l.view == nil:
		return nil
	case s.standalone, s.console && l.server.showsDatabase(db):
		return nil
	}
	return errSelectInCluster
}

// showsDatabase reports whether a node's console may use a database.
func (s *Server) showsDatabase(db int) bool {
	return s.view.Load().Census.Owners == 1 && (s.config().HasStandalonePort() || s.hasKeysIn(db))
}

func (s *Server) hasKeysIn(db int) bool {
	return slices.ContainsFunc(s.stats.Shards, func(shard *stats.Shard) bool { return shard.HasKeysIn(db) })
}

// checkOtherDatabases returns an error if a second master would put keys out of reach.
func (s *Server) checkOtherDatabases() error {
	if s.view.Load().Census.Owners != 1 {
		return nil // they are out of reach already, and only moving slots can mend that
	}
	for db := 1; db < engine.Databases; db++ {
		if s.hasKeysIn(db) {
			return fmt.Errorf("database %d has keys, and a cluster with several masters has only database 0. "+
				"Move or delete them on standalone-port first", db)
		}
	}
	return nil
}

// flushAll empties all databases. The caller has all shards.
func (s *Server) flushAll() {
	for db := range s.config().Databases {
		// Redis refuses a node's AOF that names any database but 0.
		if db == 0 || !s.config().ClusterEnabled || s.shards.Len(db) > 0 {
			s.shards.Flush(db)
		}
	}
}
