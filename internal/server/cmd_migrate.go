package server

import (
	"github.com/cellserver/cellserver/resp"
)

// migrateKeys answers MIGRATE host port key|"" db timeout [COPY] [REPLACE] [AUTH password|AUTH2 user password] [KEYS key...]. A node of a cluster
// sends only keys of a slot that moves: of others it would go on deciding. There REPLACE makes no difference, for the target always takes them.
func migrateKeys(l *loop, session *session, args [][]byte, w *resp.Writer) {
	migrator := l.server.migrator
	m, err := migrator.Prepare(args, session.db, l.view)
	if err != nil {
		w.Error(err.Error())
		return
	}
	if m.IsEmpty() {
		w.Simple("NOKEY")
		return
	}
	if l.refusesInStep(w) {
		return
	}
	l.inBackground(args, w, func() func(w *resp.Writer) {
		found, err := migrator.Move(m)
		return func(w *resp.Writer) {
			switch {
			case err != nil:
				w.Error(err.Error())
			case found == 0:
				w.Simple("NOKEY")
			default:
				w.OK()
			}
		}
	})
}
