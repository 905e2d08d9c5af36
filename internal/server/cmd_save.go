package server

import (
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/storage"
	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/resp"
)

// This file has the commands on snapshots.

func save(l *loop, _ *conn, _ [][]byte, w *resp.Writer) {
	var err error
	l.exclusively(l.server.shards.All(), func() { err = l.server.store.Snapshots.AtOnce() })
	switch err {
	case nil:
		w.OK()
	case storage.ErrSaving:
		w.Error(err.Error())
	default:
		l.server.log.Warning("Error saving DB on disk: %v", err)
		w.Error("ERR") // Redis says no more either
	}
}

// backgroundSave answers BGSAVE [SCHEDULE].
func backgroundSave(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	if len(args) > 2 || len(args) == 2 && !argv.Is(args[1], "SCHEDULE") {
		w.Error(argv.ErrSyntax.Error())
		return
	}
	var changes uint64
	l.exclusively(l.server.shards.All(), func() { changes = l.server.shards.ExactChanges() })
	if err := l.server.store.Snapshots.Background(changes); err != nil {
		w.Error(err.Error())
		return
	}
	w.Simple("Background saving started")
}

// backgroundRewrite answers BGREWRITEAOF. Beginning a rewrite takes several fsyncs, during which the
// loop serves other clients.
func backgroundRewrite(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	aof := l.server.store.AOF()
	if aof == nil {
		w.Error("ERR there is no append only file: appendonly is no")
		return
	}
	l.inBackground(args, w, func() func(w *resp.Writer) {
		switch err := l.server.store.RewriteLog(aof); err {
		case nil:
			return func(w *resp.Writer) { w.Simple("Background append only file rewriting started") }
		case persistence.ErrRewriting:
			return func(w *resp.Writer) { w.Error(err.Error()) }
		default:
			l.server.log.Warning("Can't rewrite append only file in background: %v", err)
			return func(w *resp.Writer) {
				w.Error("ERR Can't execute an AOF background rewriting. Please check the server logs for more information.")
			}
		}
	})
}

func lastSave(l *loop, _ *session, _ [][]byte, w *resp.Writer) {
	w.Int(l.server.store.Snapshots.Status().Saved.Unix())
}

// shutdown answers SHUTDOWN [NOSAVE|SAVE] [NOW] [FORCE] | ABORT. If it succeeds it sends no reply: the connection ends with the
// server, and none of its further commands is executed.
func shutdown(l *loop, c *conn, args [][]byte, w *resp.Writer) {
	options, ok := parseShutdown(args[1:])
	switch {
	case !ok:
		w.Error(argv.ErrSyntax.Error())
		return
	case options.abort: // a shutdown is over before a client could abort it
		w.Error("ERR No shutdown in progress.")
		return
	}
	if c.isShared() {
		if err := l.checkSharedShutdown(); err != nil {
			w.Error(err.Error())
			return
		}
	}
	l.server.log.Warning("User requested shutdown...")
	c.awaitsEnd = true
	err := l.requestShutdown(options.Options)
	if err == nil {
		c.suspend()
		return
	}
	l.inBackground(args, w, func() func(w *resp.Writer) {
		if l.server.endUnsaved(options.Options, err) {
			return func(*resp.Writer) { c.suspend() }
		}
		return func(w *resp.Writer) {
			c.awaitsEnd = false
			w.Error("ERR Errors trying to SHUTDOWN. Check logs.")
		}
	})
}
