package server

import (
	"strconv"
	"time"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/server/policycmd"
	"github.com/cellserver/cellserver/resp"
)

// scanIdentities answers CL.SCAN. Its cursors are those of SCAN.
func scanIdentities(l *loop, s *session, args [][]byte, w *resp.Writer) {
	cursor, ok := parseCursor(string(args[1]))
	if !ok {
		w.Error("ERR invalid cursor")
		return
	}
	t := &identityScan{shards: len(l.server.loops), cursor: cursor & (1<<tableCursorBits - 1), found: gathering{pool: &l.outputs}}
	t.shard = int(min(cursor>>tableCursorBits, uint64(t.shards)))
	user := l.client.user
	request := acl.Request{Command: l.server.commands.find(args).aclID, Keys: []acl.Key{{Access: acl.Read}}}
	var err error
	t.scan, err = l.server.policies.NewScan(s.db, args[2:], func(id []byte) {
		if request.Keys[0].Name = id; l.server.acl.Check(user, &request) == nil {
			t.found.bulk(id)
			t.count++
		}
	})
	if err != nil {
		w.Error(err.Error())
		return
	}
	l.inSteps(args, w, t)
}

// An identityScan is one call of CL.SCAN. It takes steps, so that no COUNT holds up other clients.
type identityScan struct {
	scan          *policycmd.Scan
	shard, shards int
	cursor        uint64 // in the shard's table
	found         gathering
	count         int
}

func (t *identityScan) step(l *loop, _ [][]byte, _ *resp.Writer, until time.Duration) (done bool) {
	for !t.isDone() {
		l.exclusively([]int{t.shard}, func() { t.cursor = t.scan.Step(t.shard, t.cursor) })
		if t.cursor == 0 {
			t.shard++
		}
		if l.server.clock.Uptime() >= until {
			break
		}
	}
	return t.isDone()
}

func (t *identityScan) isDone() bool { return t.shard == t.shards || t.scan.IsDone() }

func (t *identityScan) reply(w *resp.Writer) {
	var cursor uint64
	if t.shard < t.shards {
		cursor = uint64(t.shard)<<tableCursorBits | t.cursor
	}
	w.Array(2)
	w.BulkString(strconv.FormatUint(cursor, 10))
	w.Array(t.count)
}

func (t *identityScan) gathered() *gathering { return &t.found }
