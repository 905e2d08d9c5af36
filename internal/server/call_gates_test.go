package server

import (
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/lifecycle"
	"github.com/cellserver/cellserver/keyspace"
)

// closedGates are situations in which a gate stops a command, with its answer for each way in which commands arrive. An empty
// answer means that the command passes.
var closedGates = []struct {
	gate, command string
	close         func(l *loop, c *conn) error
	want          [ways]string
}{
	{"maxclients", "TTL k", func(_ *loop, c *conn) error {
		c.inReserve = true
		return nil
	}, [ways]string{asGiven: errMaxClients.Error(), asQueued: errMaxClients.Error()}},
	{"debug", "DEBUG JMAP", func(*loop, *conn) error { return nil }, [ways]string{asGiven: errDebugOff.Error(), asQueued: errDebugOff.Error()}},
	{"access", "TTL k", func(l *loop, c *conn) error {
		err := l.server.acl.SetUser("u", []string{"on", "nopass", "~*", "+@all", "-ttl"})
		c.user = l.server.acl.User("u")
		return err
	}, [ways]string{
		asGiven:          "NOPERM * 'ttl' command",
		asQueued:         "NOPERM * 'ttl' command",
		byExec:           "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. *",
		byScript:         "ERR The user executing the script *",
		byReadOnlyScript: "ERR The user executing the script *",
	}},
	{"access", "TTL k", func(l *loop, c *conn) error {
		l.server.acl.SetDefaultPassword("secret")
		c.authenticated = false
		return nil
	}, [ways]string{asGiven: errNoAuth.Error(), asQueued: errNoAuth.Error()}},
	{"cluster", "TTL k", func(l *loop, _ *conn) error {
		l.view = cluster.NewView(cluster.New(cluster.Node{ID: "a"}), "a", cluster.Rules{NeedsAllSlots: true})
		return nil
	}, [ways]string{
		asGiven:          cluster.ErrUnserved,
		asQueued:         cluster.ErrUnserved,
		byScript:         "ERR Script attempted to execute a command while the cluster is down",
		byReadOnlyScript: "ERR Script attempted to execute a command while the cluster is down",
	}},
	{"cluster", "CLUSTER NODES", func(*loop, *conn) error { return nil }, [ways]string{
		asGiven: errNoCluster.Error(), asQueued: errNoCluster.Error(), byScript: errNoCluster.Error(), byReadOnlyScript: errNoCluster.Error(),
	}},
	{"read-only script", "DEL k", func(*loop, *conn) error { return nil }, [ways]string{byReadOnlyScript: errScriptReadOnly}},
	{"disk", "DEL k", func(l *loop, _ *conn) error {
		l.misconfigured = errDiskBroken
		return nil
	}, [ways]string{
		asGiven:          errDiskBroken.Error(),
		asQueued:         errDiskBroken.Error(),
		byScript:         errDiskBroken.Error(),
		byReadOnlyScript: errScriptReadOnly, // which comes first
	}},
	{"memory", "GET k", func(l *loop, _ *conn) error {
		e := engine.New(keyspace.NewHasher())
		l.room.undo.Begin(engine.ForNewKeys)
		l.room.undo.Join(e)
		e.Store(engine.Key{Bytes: []byte("k")}, 1)
		return nil
	}, [ways]string{byScript: errOOM.Error(), byReadOnlyScript: errOOM.Error()}},
	{"good replicas", "DEL k", func(l *loop, _ *conn) error {
		l.isAlone = true
		return nil
	}, [ways]string{
		asGiven:          errNoReplicas.Error(),
		asQueued:         errNoReplicas.Error(),
		byScript:         errNoReplicas.Error(),
		byReadOnlyScript: errScriptReadOnly,
	}},
	{"replica", "DEL k", func(l *loop, _ *conn) error {
		l.readOnly = true
		return nil
	}, [ways]string{
		asGiven:          errReadOnly.Error(),
		asQueued:         errReadOnly.Error(),
		byScript:         errReadOnly.Error(),
		byReadOnlyScript: errScriptReadOnly,
	}},
	{"stale data", "TTL k", func(l *loop, _ *conn) error {
		l.stale = true
		return nil
	}, [ways]string{
		asGiven:          errMasterDown.Error(),
		asQueued:         errMasterDown.Error(),
		byScript:         errStaleInScript.Error(),
		byReadOnlyScript: errStaleInScript.Error(),
	}},
	{"subscriber", "TTL k", func(l *loop, c *conn) error {
		l.server.pubsub.subscribe(c, plainChannel, "news")
		return nil
	}, [ways]string{asGiven: "ERR Can't execute 'ttl': only *", asQueued: "ERR Can't execute 'ttl': only *"}},
	{"loading", "TTL k", func(l *loop, _ *conn) error {
		l.loading = true
		return nil
	}, [ways]string{asGiven: errLoading.Error(), asQueued: errLoading.Error()}},
	{"busy", "TTL k", func(l *loop, _ *conn) error {
		l.refusing = true
		l.server.busy.begin()
		return nil
	}, [ways]string{asGiven: errBusy, asQueued: errBusy}},
	{"busy", "TTL k", func(l *loop, _ *conn) error {
		l.refusing = true // and the script has just ended
		return nil
	}, [ways]string{asGiven: errWait.Error(), asQueued: errWait.Error()}},
	{"busy", "WATCH k", func(l *loop, _ *conn) error {
		l.refusing, l.looks = true, new(cluster.Request) // on a slot that moves
		l.server.busy.begin()
		return nil
	}, [ways]string{asGiven: errBusy, asQueued: errBusy}},
	{"monitor", "TTL k", func(_ *loop, c *conn) error {
		c.monitoring = true
		return nil
	}, [ways]string{asGiven: "ERR Replica can't *", asQueued: "ERR Replica can't *"}},
	{"tracking", "TTL k", func(_ *loop, c *conn) error {
		c.tracking.on = true
		return nil
	}, [ways]string{asGiven: errTrackedRead.Error(), asQueued: errTrackedRead.Error(), byExec: errTrackedRead.Error()}},
	{"pause", "DEL k", func(l *loop, _ *conn) error {
		l.paused = &clientPause{}
		return nil
	}, [ways]string{asGiven: errWait.Error(), asQueued: errWait.Error(), byReadOnlyScript: errScriptReadOnly}},
	{"congestion", "PUBLISH news x", func(l *loop, _ *conn) error {
		l.undelivered.Store(maxUndelivered + 1)
		return nil
	}, [ways]string{asGiven: errWait.Error(), asQueued: errWait.Error()}},
}

// TestGates closes one gate after the other, and asks about a command on every way. Every gate has its row.
func TestGates(t *testing.T) {
	left := make(map[string]bool)
	for _, g := range gates {
		left[g.name] = true
	}
	for _, row := range closedGates {
		delete(left, row.gate)
		l := newStage(t).loop
		c, _ := stage{l, t}.join()
		judge := func(line string, by way) string {
			words := wordsOf(line)
			if err := l.judge(c, l.server.commands.find(words), words, by, l.areGatesOpen(c)); err != nil {
				return err.Error()
			}
			return ""
		}
		if got := judge("TTL k", asGiven); got != "" {
			t.Fatalf("%s: with all gates open: %s", row.gate, got)
		}
		if err := row.close(l, c); err != nil {
			t.Fatal(err)
		}
		for by, want := range row.want {
			if got := judge(row.command, way(by)); !fits(want, got) {
				t.Errorf("%s, way %d: %s gets %q, want %q", row.gate, by, row.command, got, want)
			}
		}
		// The short way must not pass by a gate that has something to say.
		if got := judge("CL.THROTTLE k 1 1 1", asGiven); got != "" && l.areGatesOpen(c) && l.takesShortCalls(c) {
			b := newBatch(1)
			l.addShortCalls(b, c, append(b.input[:0], encode("CL.THROTTLE", "k", "1", "1", "1")...))
			if len(b.calls) > 0 {
				t.Errorf("%s answers calls with %q, and those on the short way pass", row.gate, got)
			}
		}
	}
	for name := range left {
		t.Errorf("%s has no row here", name)
	}
}

// TestExecMeetsGates: EXEC is refused where what it queues would be, though that was queued before.
func TestExecMeetsGates(t *testing.T) {
	for _, row := range []struct {
		close func(l *loop)
		want  string
	}{
		{func(l *loop) {
			l.server.statusCell.set(lifecycle.State{Role: lifecycle.Replica}, l.server.follower.NewLink("localhost", 1, nil))
		},
			"-EXECABORT Transaction discarded because of: " + errReadOnly.Error()},
		{func(l *loop) { l.misconfigured = errDiskBroken }, "-EXECABORT Transaction discarded because of: " + errDiskBroken.Error()},
		{func(l *loop) {
			bounded := l.server.config().Clone()
			bounded.MaxMemoryBytes, bounded.MaxMemoryPolicy = 1, config.NoEviction
			l.server.settings.Store(bounded)
		}, "-EXECABORT Transaction discarded because of: " + errOOM.Error()},
	} {
		for _, read := range []bool{true, false} {
			s := newStage(t)
			c, _ := s.join()
			s.ask(c, "MULTI")
			if s.ask(c, "TTL", "k"); !read {
				s.ask(c, "CL.THROTTLE", "k", "1", "1", "86400")
			}
			row.close(s.loop)
			if got := s.ask(c, "EXEC"); read == strings.HasPrefix(got, row.want) {
				t.Errorf("a transaction that only reads: %t: %q", read, got)
			}
		}
	}
}

func wordsOf(line string) (words [][]byte) {
	for word := range strings.FieldsSeq(line) {
		words = append(words, []byte(word))
	}
	return words
}

const errDiskBroken = argv.ReplyError("MISCONF the disk is broken")
