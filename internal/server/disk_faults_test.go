package server

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/lifecycle"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

// withSavePoint makes a server that has only snapshots.
func withSavePoint(c *Config) {
	setAOF(c, false)
	c.Save = []config.SavePoint{{Seconds: 3600, Changes: 1}}
}

// TestFailingSnapshots stop decisions only where that is asked for, and changes only if nothing saves them.
func TestFailingSnapshots(t *testing.T) {
	parallel(t)
	const unsaved, stopped = "-MISCONF Errors writing the RDB snapshot, *", "-MISCONF Redis is configured *"
	for name, row := range map[string]struct {
		aof              bool
		stopWrites       string
		decision, change string
	}{
		"snapshots":    {false, "", "[0 *", unsaved},
		"with AOF":     {true, "", "[0 *", "OK"},
		"no":           {false, "no", "[0 *", "OK"},
		"yes with AOF": {true, "yes", stopped, stopped},
	} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				s := startServer(t, policyFileWith(t, diskPolicies, withSavePoint, func(c *Config) { c.AppendOnly = row.aof }))
				c := dial(t, s)
				if row.stopWrites != "" {
					c.expect("CONFIG SET stop-writes-on-bgsave-error "+row.stopWrites, "OK")
				}
				repair := failSnapshot(t, s)
				eventually(t, "the loop has looked at the disk", func() bool { return fits(row.decision, c.run("CL.CHECK a api 1")) })
				expectReplies(t, c, strings.NewReplacer("decision", row.decision, "change", row.change).Replace(`
				CL.THROTTLE k 9 1 3600 => decision
				CL.CHARGE a api 1 => decision
				CL.RESERVE t 60000 a api 5 => decision
				CL.SETTLE t 60000 0 a api 3 => decision
				CL.ASSIGN a PLAN pro => change`))
				if obstacles := s.obstacles(); (len(obstacles) > 0) != (row.decision == stopped) {
					t.Error("obstacles to being ready: ", obstacles)
				}
				repair()
				eventually(t, "changes are accepted", func() bool { return c.run("CL.ASSIGN a BLOCK") == "OK" })
			})
		})
	}
}

// mayEnd is diskServer.mayEnd for any server.
func mayEnd(t *testing.T, s *Server, command string) bool {
	return (&diskServer{Server: s, t: t}).mayEnd(command)
}

// TestShutdownWhileSnapshotIsRetried: a retry that is under way is no reason to give up the only copy.
func TestShutdownWhileSnapshotIsRetried(t *testing.T) {
	parallel(t)
	d := startOnDisk(t, 1, "everysec", true)
	c := dial(t, d.Server)
	expectReplies(t, c, "CONFIG SET appendonly no => OK\nSET k v => OK")
	var slow, waits atomic.Bool
	release := make(chan struct{})
	defer close(release)
	d.disk.FailWith(func(op vfstest.Operation) error {
		if slow.Load() && strings.Contains(op.Name, "dump.rdb") {
			waits.Store(true)
			<-release
		}
		return syscall.ENOSPC
	})
	c.expect("BGSAVE", "Background saving started")
	eventually(t, "the snapshot has failed", func() bool { return d.store.Snapshots.Status().Failed })
	slow.Store(true)
	eventually(t, "another waits for the disk", func() bool { return c.run("BGSAVE") != "" && waits.Load() })
	if d.mayEnd("SHUTDOWN") {
		t.Error("the server ends")
	}
}

// TestReplicaThatCannotSave ends while its master is there, and stays while it may have the only copy.
func TestReplicaThatCannotSave(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		master := startServer(t, nil)
		first, second := startOnDisk(t, 1, "everysec", true), startOnDisk(t, 1, "everysec", true)
		for _, d := range []*diskServer{first, second} {
			follows(t, d.Server, address(master))
			d.await(false)
			d.fail(vfstest.OpWrite)
		}
		expectReplies(t, dial(t, master), "SET k v => OK\nWAIT 2 0 => 2")
		first.await(true)
		if first.mayEnd("SHUTDOWN SAVE") || !first.mayEnd("SHUTDOWN") {
			t.Fatal("only SHUTDOWN SAVE has to be refused")
		}
		first.end()
		if err := <-first.served; err != ErrServerClosed {
			t.Error("the end is not orderly: ", err)
		}
		if err := master.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		if second.mayEnd("SHUTDOWN") {
			t.Error("the only copy is given up")
		}
	})
}

// TestFailoverToReplicaThatWouldRefuse is aborted.
func TestFailoverToReplicaThatWouldRefuse(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		master := startServer(t, nil)
		replica := startServer(t, func(c *Config) { withSavePoint(c); c.StopWritesOnBGSaveError = true })
		follows(t, replica, address(master))
		defer failSnapshot(t, replica)()
		dial(t, master).expect("FAILOVER", "OK")
		eventually(t, "the failover is aborted", func() bool { return master.status().Role == lifecycle.Master })
		if !replica.isReplica() {
			t.Error("the replica has taken over")
		}
	})
}

// TestMasterThatCannotSave ends only once a replica has taken over. One that would refuse decisions does
// not, nor does one that is ending.
func TestMasterThatCannotSave(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		nodes := startCluster(t, 1, 2, withSavePoint)
		master, refusing, ending := nodes[0], nodes[1], nodes[2]
		expectReplies(t, dial(t, master), "SET k v => OK\nWAIT 2 0 => 2")
		failSnapshot(t, master)
		failSnapshot(t, ending)
		defer failSnapshot(t, refusing)()
		dial(t, refusing).expect("CONFIG SET stop-writes-on-bgsave-error yes", "OK")
		if !mayEnd(t, ending, "SHUTDOWN") {
			t.Fatal("a replica stays although its master is there")
		}
		if mayEnd(t, master, "SHUTDOWN") || master.isReplica() {
			t.Fatal("the master gives up its slots")
		}
		dial(t, refusing).expect("CONFIG SET stop-writes-on-bgsave-error no", "OK")
		if mayEnd(t, master, "SHUTDOWN NOW") {
			t.Fatal("the master ends without a handover")
		}
		eventually(t, "the master hands over and ends", func() bool { return mayEnd(t, master, "SHUTDOWN") })
		dial(t, refusing).expect("GET k", `"v"`)
	})
}
