package server

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/masterlink"
	"github.com/cellserver/cellserver/internal/server/scriptstore"
	"github.com/cellserver/cellserver/resp"
)

// This file has the commands by which replicas follow this server.

// maxReplicaIPBytes is the longest address that a replica may announce: Redis's NET_HOST_STR_LEN, with its zero byte.
const maxReplicaIPBytes = 255

// replConf answers REPLCONF option value..., by which a replica introduces itself, and later says how far it is.
func replConf(l *loop, c *conn, args [][]byte, w *resp.Writer) {
	if len(args)%2 == 0 {
		w.Error(resp.ErrTextSyntax)
		return
	}
	c.introduces()
	reply := "OK"
	for i := 1; i < len(args); i += 2 {
		option, value := args[i], args[i+1]
		switch {
		case argv.Is(option, "ACK"):
			l.acknowledge(c, value, args[i+2:])
			return
		case argv.Is(option, "GETACK"):
			return // a master has nothing to acknowledge
		}
		if err := c.replica.introduce(l.server, option, value); err != nil {
			w.Error(err.Error())
			return
		}
		if bytes.HasPrefix(value, []byte(replication.DigestPrefix)) && argv.Is(option, "CAPA") {
			reply = replication.DigestPrefix + l.server.policies.Drift.Own() // by which a replica knows a cellserver
		}
		if claim := replication.ParseClaim(value); claim != nil && argv.Is(option, "CAPA") && argv.IsPlain([]byte(claim.MasterHost)) {
			c.replica.claim = claim
			if l.server.includes(claim) {
				reply = replication.ClaimIncluded
			}
		}
		if profile, ok := bytes.CutPrefix(value, []byte(masterlink.ProfilePrefix)); ok && argv.Is(option, "CAPA") {
			reply = masterlink.ProfilePrefix + l.server.hearReplicaProfile(c.replica, string(profile))
		}
	}
	w.Simple(reply)
}

// introduce takes in one option of REPLCONF.
func (r *replica) introduce(s *Server, option, value []byte) error {
	switch {
	case argv.Is(option, "LISTENING-PORT"):
		port, ok := resp.ParseRedisInt(value)
		if !ok {
			return argv.ErrNotInteger
		}
		s.replicas.mu.Lock()
		defer s.replicas.mu.Unlock()
		r.port = port
	case argv.Is(option, "IP-ADDRESS"):
		if len(value) > maxReplicaIPBytes {
			return argv.ReplyError(fmt.Sprintf("ERR REPLCONF ip-address provided by replica instance is too long: %d bytes", len(value)))
		}
		s.replicas.mu.Lock()
		defer s.replicas.mu.Unlock()
		r.ip = string(value)
	case argv.Is(option, "CAPA"): // unknown ones are ignored
		r.takesMark = r.takesMark || argv.Is(value, "EOF")
		r.takesNewID = r.takesNewID || argv.Is(value, "PSYNC2")
		r.reclaims = r.reclaims || argv.Is(value, replication.Reclaims)
		r.wantsReclaimed = r.wantsReclaimed || argv.Is(value, replication.WantsReclaimed)
		if list, ok := scriptstore.ParseList(value); ok {
			r.scripts = list
		}
	case argv.Is(option, "VERSION"): // every version reads the RDB format that this server writes
	case argv.Is(option, "RDB-ONLY"):
		only, ok := resp.ParseRedisInt(value)
		switch {
		case !ok:
			return argv.ErrNotInteger
		case only != 0 && only != 1:
			return argv.ReplyError("ERR value is out of range, value must between 0 and 1")
		}
		r.wantsCopy = only == 1
	case argv.Is(option, "RDB-FILTER-ONLY"): // a list of what to include; there are no functions to include, but keys never are
		for kind := range strings.FieldsSeq(string(value)) {
			if !strings.EqualFold(kind, "functions") {
				return argv.ReplyError("ERR Unsupported rdb-filter-only option: " + kind)
			}
		}
		r.wantsNoKeys = true
	default:
		return argv.ReplyError("ERR Unrecognized REPLCONF option: " + argv.Printed(option))
	}
	return nil
}

// acknowledge notes how far a replica is. The first time after a copy that ended with a mark, the stream begins.
// What follows may say how much of that is in its log on disk: FACK offset.
func (l *loop) acknowledge(c *conn, value []byte, further [][]byte) {
	offset, ok := resp.ParseRedisInt(value)
	if !c.follows() || !ok {
		return
	}
	r, all := c.replica, &l.server.replicas
	all.mu.Lock()
	r.acked, r.hasAcked = max(r.acked, offset), true
	if len(further) > 1 && argv.Is(further[0], "FACK") {
		if saved, ok := resp.ParseRedisInt(further[1]); ok {
			r.saved = max(r.saved, saved)
		}
	}
	begins := r.phase == isOnline && !r.streams
	all.mu.Unlock()
	all.acks.Add(1)
	for _, other := range l.server.loops {
		if other != l && other.awaits.Load() {
			other.wake()
		}
	}
	if begins {
		r.streams = true
		l.rouse(c)
	}
}

// psync answers PSYNC id offset: the connection gets the stream from there on if that is possible, else a copy of all keys first.
func psync(l *loop, c *conn, args [][]byte, w *resp.Writer) {
	if c.follows() || c.monitoring {
		return
	}
	if len(args) > 3 && argv.Is(args[3], "FAILOVER") && !l.takeOver(string(args[1]), w) {
		return
	}
	if !l.maySync(c, w) {
		return
	}
	next, ok := resp.ParseRedisInt(args[2])
	if !ok {
		w.Error(argv.ErrNotInteger.Error())
		return
	}
	if c.replica.wantsReclaimed {
		l.exclusively(l.server.shards.All(), l.server.tellReclaimed)
	}
	scripts := c.replica.scripts
	c.replica.scripts = nil
	if l.resume(c, string(args[1]), next-1) {
		l.sendMissingScripts(scripts)
		return
	}
	if l.server.isBefore(string(args[1]), next-1) {
		w.Error(errNoMasterLink.Error())
		return
	}
	if l.server.refusesRollback(c.replica, string(args[1]), next-1) {
		w.Error(errNoRollback.Error())
		return
	}
	if l.server.holdsOut(c.replica) {
		l.server.noteHoldout(c.replica)
		w.Error(replication.HeldReply)
		return
	}
	l.server.replicas.holdouts.remove(c.replica.name())
	if string(args[1]) != "?" {
		l.server.replicas.refused.Add(1)
	}
	l.server.log.Notice("Full resync requested by replica %s", c.replica.name())
	l.attach(c)
	l.sendCopy(c)
}

// takeOver makes the server the master if its own master, which asks for the stream, wants that. Otherwise it writes the error.
func (l *loop) takeOver(id string, w *resp.Writer) bool {
	s := l.server
	s.log.Warning("Failover request received for replid %s.", argv.Printed([]byte(id)))
	var err error
	l.changeScripts(s.shards.All(), func() { err = s.succeedMaster(id) })
	l.lookAround()
	if err != nil {
		w.Error(err.Error())
	}
	return err == nil
}

// isBefore reports whether a replica that wants to go on from an offset is ahead of this server, which is on its way there.
func (s *Server) isBefore(id string, offset int64) bool {
	history := s.stream.History()
	return s.isReplica() && id == history.ID && offset > history.Offset
}

// syncAll answers SYNC, the older way to get a copy and the stream, which redis-cli uses. Such a replica need not say how far it is.
func syncAll(l *loop, c *conn, _ [][]byte, w *resp.Writer) {
	if c.follows() || c.monitoring || !l.maySync(c, w) {
		return
	}
	c.replica.neverAcks = true
	l.attach(c)
	l.sendCopy(c)
}

// maySync checks what PSYNC and SYNC have in common, and writes the error if there is one.
func (l *loop) maySync(c *conn, w *resp.Writer) bool {
	c.introduces()
	s := l.server
	switch {
	case s.status().Role.IsFailingOver():
		w.Error("NOMASTERLINK Can't SYNC while failing over")
	case s.member != nil && !s.isReplica() && (!s.mayDecide() || s.member.HasLostChanges(s.stream.Revision())):
		w.Error("NOMASTERLINK Can't SYNC before it is clear that this node is still the master") // a replica may know more than it
	case s.isBehindReplica():
		w.Error(errNoRollback.Error())
	case !s.hasStreamFor(c.replica):
		w.Error(errNoMasterLink.Error())
	case len(w.Buf) > 0 || c.stalled():
		w.Error("ERR SYNC and PSYNC are invalid with pending output")
	case c.replica.wantsNoKeys && !c.replica.takesMark:
		w.Error("ERR Filtered replica requires EOF capability")
	case s.holdsOut(c.replica): // it asks each second, which must not fill the log
		return true
	default:
		l.server.log.Notice("Replica %s asks for synchronization", c.replica.name())
		return true
	}
	return false
}

// hasStreamFor reports whether a replica can follow this server now. It can't while the server itself
// has lost its master or waits for a full resync. If it is the first that wants to hear of reclaimed
// keys, the server has to ask its master for them before, which takeStream does.
func (s *Server) hasStreamFor(r *replica) bool {
	if s.follower.NeedsResync() || s.follower.MovesKeysBack() && !r.wantsCopy {
		return false
	}
	k := s.status().link
	if k != nil && r.hearsOfReclaimed() {
		s.stream.TellReclaimed(true)
		return k.IsUp() && k.WantsReclaimed()
	}
	return k == nil || k.IsUp()
}

// resume lets a replica that has had the first offset bytes of a history go on from there, if it can.
func (l *loop) resume(c *conn, id string, offset int64) bool {
	s, r := l.server, c.replica
	if !s.replicas.isOn.Load() {
		return false
	}
	s.tagHistory()
	reader, history := s.stream.Resume(id, offset, r.reclaims)
	if reader == nil {
		return false
	}
	answer := "+CONTINUE\r\n"
	if r.takesNewID {
		answer = "+CONTINUE " + history.ID + "\r\n"
	}
	r.first, r.reader, r.streams = []byte(answer), &streamReader{reader, s}, true
	r.phase, r.acked = isOnline, offset
	l.attach(c)
	l.rouse(c)
	s.replicas.resumed.Add(1)
	s.log.Notice("Partial resynchronization request from %s accepted. Sending %d bytes of backlog starting from offset %d.",
		r.name(), history.Offset-offset, offset+1)
	return true
}
