package server

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/persistence"
)

// fullResync returns what a master sends for a full resync at offset 1000. Its replication ID and
// its keys, of 1 KB each, consist of the digit; the first key is the digit alone.
func fullResync(t *testing.T, digit string, keys int) string {
	t.Helper()
	tatNanos, _ := tat(1000)
	entries := persistence.AppendEntry(nil, []byte(digit), tatNanos, eviction.Unknown)
	for i := range keys - 1 {
		entries = persistence.AppendEntry(entries, fmt.Append(nil, strings.Repeat(digit, 1000), i), tatNanos, eviction.Unknown)
	}
	var file strings.Builder
	w := persistence.NewRDBWriter(&file, persistence.RDBHeader{ForReplica: true})
	_ = w.Write(0, entries) // Close returns the error
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("+FULLRESYNC %s 1000\r\n$%d\r\n%s", strings.Repeat(digit, 40), file.Len(), file.String())
}

const resyncKeys = 4000

// interruptResync gives a replica keys, and maxmemory with that much room beside them. Then the
// master breaks off a full resync of as many other keys just before its end. interruptResync returns
// the replica's next connection.
func interruptResync(t *testing.T, s *Server, roomBytes int64) (fakeMaster, net.Listener) {
	t.Helper()
	listener := listenAsMaster(t, s)
	t.Cleanup(func() { listener.Close() })
	m := meetReplica(t, s, listener)
	m.send(fullResync(t, "1", resyncKeys))
	linkIsUp(t, s)
	eventually(t, "memory is weighed", func() bool { return s.maxmemory.OtherBytes() > 0 })
	dial(t, s).expect(fmt.Sprint("CONFIG SET maxmemory ", s.maxmemory.UsedBytes()+roomBytes), "OK")
	m.Close()
	m = meetReplica(t, s, listener)
	next := fullResync(t, "2", resyncKeys)
	m.send(next[:len(next)-10])
	if err := m.Conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	return meetReplica(t, s, listener), listener
}

func TestResyncKeepsKeysThatFit(t *testing.T) {
	s := startServer(t, nil)
	m, _ := interruptResync(t, s, 16<<20)
	c := dial(t, s)
	c.expect("EXISTS 1", "1")
	m.send("+CONTINUE\r\n")
	linkIsUp(t, s)
	expectField(c, "replication", "slave_repl_offset", "1000")
}

// TestResyncDropsKeys that do not fit. Until a full resync succeeds, nobody takes the server for a
// replica that has its master's keys.
func TestResyncDropsKeys(t *testing.T) {
	s := startServer(t, func(c *Config) { c.Shards = 2 })
	m, listener := interruptResync(t, s, 1<<20)
	c := dial(t, s)
	isUnfit := func() {
		t.Helper()
		if s.maxmemory.EntryBytes() != 0 || len(s.obstacles()) == 0 || s.reportToLeader().IsCopy {
			t.Fatalf("%d bytes of keys, obstacles %q, report %+v", s.maxmemory.EntryBytes(), s.obstacles(), s.reportToLeader())
		}
		for _, read := range []string{"GET 1", "CL.PROBE 1 1 1 1", "DBSIZE", "EVAL return(1) 0"} {
			c.expect(read, "-"+errMasterDown.Error())
		}
		expectField(c, "replication", "slave_priority", "0")
		expectField(c, "replication", "slave_repl_offset", "0")
	}
	isUnfit()
	m.send("+CONTINUE\r\n")
	meetReplica(t, s, listener)
	isUnfit()

	var err error
	s.shards.ExclusivelyAll(waitForShard, func() { err = s.store.Snapshots.AtOnce() })
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(s.config().Dir, s.config().DBFilename)
	saved, err := persistence.LoadSnapshot(vfs.OS{}, path, persistence.LoadOptions{NowNanos: s.clock.Now(), Databases: 1}, persistence.Discard(func([]byte) bool { return true }))
	if err != nil || saved.Stream.Offset != 0 || strings.Trim(saved.Stream.ID, "12") == "" {
		t.Errorf("the snapshot claims a history: %+v, %v", saved, err)
	}

	another := listenAsMaster(t, s)
	defer another.Close()
	m = meetReplica(t, s, another)
	isUnfit()
	m.send(fullResync(t, "3", resyncKeys))
	linkIsUp(t, s)
	c.expect("DBSIZE", fmt.Sprint(resyncKeys))
	expectField(c, "replication", "slave_priority", "100")
	if len(s.obstacles()) > 0 || !s.reportToLeader().IsCopy {
		t.Errorf("obstacles %q, report %+v", s.obstacles(), s.reportToLeader())
	}
}

// TestPromotionWithoutKeys: an operator may promote a replica that has dropped its keys. It does not
// continue the old history, and its AOF agrees with its memory.
func TestPromotionWithoutKeys(t *testing.T) {
	dir := t.TempDir()
	configure := func(c *Config) { c.Dir, c.AppendOnly = dir, true }
	t.Run("promote", func(t *testing.T) {
		s := startServer(t, configure)
		interruptResync(t, s, 1<<20)
		c := dial(t, s)
		mustRun(c, "REPLICAOF NO ONE; CL.THROTTLE k 1 1 1000")
		c.send(encode("PSYNC", strings.Repeat("1", 40), "1001"))
		line := "\n"
		for line == "\n" {
			line, _ = c.in.ReadString('\n')
		}
		if !strings.HasPrefix(line, "+FULLRESYNC") {
			t.Errorf("a replica of the old master gets %q", line)
		}
		c.Close()
	})
	dial(t, startServer(t, configure)).expect("DBSIZE", "1")
}

// TestAOFWithoutKeys: an offset that the AOF recorded for the old keys goes with them.
func TestAOFWithoutKeys(t *testing.T) {
	parallel(t)
	dir := t.TempDir()
	configure := func(c *Config) { c.Dir, c.AppendOnly = dir, true }
	t.Run("drop", func(t *testing.T) {
		s := startServer(t, configure)
		mustRun(dial(t, s), "SET k $LIMIT")
		s.store.AOF().RecordOffset(1000)
		defer listenAsMaster(t, s).Close()
		if err := s.follower.DropKeys(s.status().link, s.awaitLookAround); err != nil {
			t.Fatal(err)
		}
	})
	c := dial(t, startServer(t, configure))
	c.expect("DBSIZE", "0")
	expectField(c, "replication", "master_repl_offset", "0")
}

// TestResyncEvicts while it loads, if the replica is told to keep to maxmemory.
func TestResyncEvicts(t *testing.T) {
	testenv.SkipUnlessAll(t)
	for _, ignores := range []bool{true, false} {
		s := startServer(t, func(c *Config) {
			c.Shards, c.MaxMemoryPolicy, c.ReplicaIgnoreMaxMemory = 2, "volatile-ttl", ignores
		})
		leaveRoom(t, s, dial(t, s))
		loaded := s.shards.NewLoad()
		defer loaded.Discard()
		tatNanos, _ := tat(1000)
		for i := int64(0); loaded.UsedBytes() < 3*roomForKeys; i++ {
			loaded.Store(0, fmt.Append(nil, "user:", i), tatNanos+i)
		}
		err := s.makeRoomForResync(nil, loaded)
		if left := loaded.UsedBytes(); err != nil || left == 0 || (left > roomForKeys*3/2) != ignores {
			t.Errorf("replica-ignore-maxmemory %t: %d bytes are left, %v", ignores, left, err)
		}
	}
}

// TestUnreadableResync: the replica keeps its keys, and does not ask again at once.
func TestUnreadableResync(t *testing.T) {
	parallel(t)
	s := startServer(t, nil)
	c := dial(t, s)
	mustRun(c, "SET k $LIMIT")
	listener := listenAsMaster(t, s)
	defer listener.Close()
	m, sent := meetReplica(t, s, listener), time.Now()
	m.send(strings.Replace(fullResync(t, "1", 1), "REDIS", "OTHER", 1))
	meetReplica(t, s, listener)
	if waited := time.Since(sent); waited < time.Second {
		t.Errorf("it asks again after %v", waited)
	}
	c.expect("EXISTS k", "1")
}
