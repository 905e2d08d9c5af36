package server

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// These tests follow masters that store no scripts. They play Redis 6.2 themselves, since few machines have it.

// redisID is the replication ID of the master that a test plays.
var redisID = strings.Repeat("1", 40)

// copyFromRedis6 makes a server follow the test, which sends a file without keys but with these scripts.
func copyFromRedis6(t *testing.T, s *Server, scripts ...string) fakeMaster {
	t.Helper()
	file := []byte("REDIS0009")
	for _, text := range scripts {
		file = append(binary.BigEndian.AppendUint32(append(file, "\xfa\x03lua\x80"...), uint32(len(text))), text...)
	}
	file = append(file, "\xff\x00\x00\x00\x00\x00\x00\x00\x00"...) // a checksum of 0 is not checked
	listener := listenAsMaster(t, s)
	defer listener.Close()
	m := meetReplica(t, s, listener)
	m.send(fmt.Sprintf("+FULLRESYNC %s 1000\r\n$%d\r\n%s", redisID, len(file), file))
	linkIsUp(t, s)
	return m
}

// replicate sends commands, and waits until the server has applied them.
func (m fakeMaster) replicate(s *Server, commands ...string) {
	m.t.Helper()
	stream := strings.Join(commands, "")
	end := s.stream.Offset() + int64(len(stream))
	m.send(stream)
	eventually(m.t, "the commands are applied", func() bool { return s.stream.Offset() == end })
}

func awaitCopyInAOF(t *testing.T, s *Server) {
	t.Helper()
	c := dial(t, s)
	eventually(t, "the AOF has the copy", func() bool {
		return !s.store.AOF().Stats().WaitingForBase && field(c, "persistence", "aof_rewrite_in_progress") == "0"
	})
}

// expectRuns checks that EVALSHA finds each script, and that the first returns 0, the second 1, and so on.
func expectRuns(c *client, texts ...string) {
	c.t.Helper()
	for i, text := range texts {
		c.expect("EVALSHA "+shaOf(text)+" 0", fmt.Sprint(i))
	}
}

// startFromCopy starts a server with the files that a kill -9 of s would leave now.
func startFromCopy(t *testing.T, s *Server) *Server {
	t.Helper()
	return startServer(t, func(c *Config) {
		c.AppendOnly, c.StrictLoad = s.config().AppendOnly, true
		// The server runs on, and may remove a file that the copy has just listed, as it does after a promotion.
		eventually(t, "the files are copied", func() bool {
			c.Dir = t.TempDir()
			err := os.CopyFS(c.Dir, os.DirFS(s.config().Dir))
			if err != nil && !errors.Is(err, os.ErrNotExist) {
				t.Fatal(err)
			}
			return err == nil
		})
	})
}

func TestScriptsOutliveMigration(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "REPLICAOF NO ONE/AOF=true", "FAILOVER/AOF=false")
	texts := []string{"return 0", paddedScript(1, 300_000), "return 2", "return 3"}
	const ofEval = "return 'of EVAL'"
	for name, promote := range map[string]func(*Server, *client){
		"REPLICAOF NO ONE": func(_ *Server, c *client) { c.expect("REPLICAOF NO ONE", "OK") },
		"FAILOVER": func(s *Server, c *client) {
			c.expect("REPLCONF capa reclaims", "OK")
			c.expect(fmt.Sprint("PSYNC ", redisID, " ", s.stream.Offset()+1, " FAILOVER"), "CONTINUE")
		},
	} {
		for _, appendOnly := range []bool{false, true} {
			testenv.Run(t, fmt.Sprint(name, "/AOF=", appendOnly), func(t *testing.T) {
				parallel(t)
				s, chained := startServer(t, func(c *Config) { setAOF(c, appendOnly) }), startServer(t, nil)
				redis, c := copyFromRedis6(t, s, texts[0], texts[1]), dial(t, s)
				follows(t, chained, address(s))
				if appendOnly {
					awaitCopyInAOF(t, s)
				}
				redis.replicate(s, encode("script", "load", texts[2]))
				c.loadScript(texts[3])
				c.do("EVAL", ofEval, "0")

				promote(s, dial(t, s))
				if !appendOnly {
					c.expect("SAVE", "OK")
				}
				restarted := dial(t, startFromCopy(t, s))
				expectRuns(restarted, texts...)
				restarted.expect("SCRIPT EXISTS "+shaOf(ofEval), "[0]")
				caughtUp(t, c, dial(t, chained))
				expectRuns(dial(t, chained), texts...)
				expectField(c, "stats", "sync_full", "1")
			})
		}
	}
}

// The server is the master by then, so an error would mislead whoever promotes it.
func TestPromotionWithScriptsOnFullDisk(t *testing.T) {
	parallel(t)
	var isFull atomic.Bool
	s := newServerOn(t, vfstest.Gated{FS: vfs.OS{}, Gate: func(kind vfstest.Kind) error {
		if kind == vfstest.OpWrite && isFull.Load() {
			return syscall.ENOSPC
		}
		return nil
	}}, func(c *Config) { c.AppendOnly, c.AppendFsync = true, "always" })
	serveLoaded(t, s)
	copyFromRedis6(t, s)
	awaitCopyInAOF(t, s)
	c := dial(t, s)
	c.loadScript("return 0")
	isFull.Store(true)
	defer isFull.Store(false)
	c.expect("REPLICAOF NO ONE", "OK")
	expectRuns(c, "return 0")
}

// Only a command whose effect is missing here may stop a failover.
func TestScriptCommandsOfRedis(t *testing.T) {
	parallel(t)
	const copied, own, sent = "return 0", "return 1", "return 2"
	for name, row := range map[string]struct{ stream, exists, priority string }{
		"SCRIPT LOAD":        {encode("SCRIPT", "LOAD", sent), "[1 1 1]", "100"},
		"in a transaction":   {encode("MULTI") + encode("SCRIPT", "LOAD", sent) + encode("EXEC"), "[1 1 1]", "100"},
		"SCRIPT FLUSH":       {encode("script", "flush"), "[0 1 0]", "100"},
		"SCRIPT FLUSH ASYNC": {encode("SCRIPT", "FLUSH", "ASYNC"), "[0 1 0]", "100"},
		"FUNCTION FLUSH":     {encode("FUNCTION", "FLUSH"), "[1 1 0]", "100"},
		"EVAL":               {encode("EVAL", sent, "0"), "[1 1 1]", "0"},
		"EVALSHA":            {encode("EVALSHA", shaOf(copied), "0"), "[1 1 0]", "0"},
		"too few words":      {encode("SCRIPT", "LOAD") + encode("SCRIPT") + encode("EVAL"), "[1 1 0]", "0"},
	} {
		t.Run(name, func(t *testing.T) {
			s := startServer(t, nil)
			redis, c := copyFromRedis6(t, s, copied), dial(t, s)
			c.loadScript(own)
			redis.replicate(s, row.stream)
			c.expect("SCRIPT EXISTS "+shaOf(copied)+" "+shaOf(own)+" "+shaOf(sent), row.exists)
			expectField(c, "replication", "slave_priority", row.priority)
		})
	}
}

func TestStoredScriptThatDoesNotCompile(t *testing.T) {
	parallel(t)
	const invalid, warning = "return +", "A stored script is left out"
	s, logged := startLogged(t, nil)
	copyFromRedis6(t, s, invalid, "return 0")
	c := dial(t, s)
	c.expect("SCRIPT EXISTS "+shaOf(invalid), "[1]") // so neither the copy nor this command has compiled it
	for range 2 {
		c.expect("EVALSHA "+shaOf(invalid)+" 0", "-"+errNoScript)
	}
	c.expect("SCRIPT EXISTS "+shaOf(invalid), "[0]")
	expectRuns(c, "return 0")
	eventually(t, "the log has one warning", func() bool { return strings.Count(logged(), warning) == 1 })
}

// Two replicas of one Redis have the same history, but only one of them had a script before.
func TestPartialResyncBringsMissingScripts(t *testing.T) {
	parallel(t)
	texts := []string{"return 0", "return 1"}
	promoted, sibling := startServer(t, nil), startServer(t, nil)
	master, replica := dial(t, promoted), dial(t, sibling)
	master.loadScript(texts[0])
	copyFromRedis6(t, promoted, texts[1])
	copyFromRedis6(t, sibling, texts[1])
	mustRun(master, "CONFIG SET repl-ping-replica-period 3600; REPLICAOF NO ONE")
	follows(t, sibling, address(promoted))
	caughtUp(t, master, replica)
	expectRuns(replica, texts...)

	changes := promoted.shards.OtherChanges()
	mustRun(master, "CLIENT KILL TYPE replica")
	eventually(t, "the replica has resumed", func() bool { return field(master, "stats", "sync_partial_ok") == "2" })
	caughtUp(t, master, replica)
	if got := promoted.shards.OtherChanges(); changes != 2 || got != 2 {
		t.Errorf("the master recorded %d scripts up to the first resync and %d up to the second, want its SCRIPT LOAD and one repetition", changes, got)
	}
	expectField(master, "stats", "sync_full", "0")
}

func TestPromotionInClusterStoresScripts(t *testing.T) {
	parallel(t)
	onTestCluster(t, "handover", 3, nil, func(t *testing.T, c *testCluster) {
		const text = "return 0"
		c.makeCalls(1, 1)
		c.nodes[1].dial().loadScript(text)
		c.nodes[1].dial().expect("CLUSTER FAILOVER", "OK")
		master := c.awaitMaster(testTimeout, c.nodes[0])
		time.Sleep(2 * time.Second)
		for _, n := range c.nodes {
			if got, want := n.server().stream.Revision(), master.server().stream.Revision(); got != want {
				t.Errorf("node %v has the revision %v, and its master %v", n, got, want)
			}
		}
		expectField(master.dial(), "stats", "sync_full", "0")
		c.killAll()
		c.startAll()
		c.expectScripts("[1]", text)
	})
}
