package server

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

const (
	diskPolicies = "api total 1000000/1000h window\napi:pro total 2000000/1000h window\n"
	diskRefusal  = "-MISCONF Errors writing to the AOF file: No space left on device"
	diskDoubt    = diskRefusal + ". The change is in effect but may be lost: repeat it"
	noShutdown   = "-ERR Errors trying to SHUTDOWN. Check logs."
)

// A diskServer is a server with an AOF on a simulated disk, which outlives it.
type diskServer struct {
	*Server
	t         *testing.T
	disk      *vfstest.Disk
	configure func(*Config)
	served    chan error
}

func startOnDisk(t *testing.T, seed uint64, policy string, savePoints bool) *diskServer {
	d := &diskServer{t: t, disk: vfstest.NewDisk(seed)}
	d.configure = policyFileWith(t, diskPolicies, withLog(policy, nil), func(c *Config) {
		if c.Dir, c.Shards = ".", 2; savePoints {
			c.Save = []config.SavePoint{{Seconds: 3600, Changes: 1}}
		}
	})
	d.start()
	cleanUp(t, d.kill)
	return d
}

func (d *diskServer) start() { d.startFailing(nil) }

func (d *diskServer) startFailing(fail func(vfstest.Operation) error) {
	d.disk.FailWith(fail)
	s, served := newServerOn(d.t, d.disk, d.configure), make(chan error, 1)
	s.clock.Start(time.Until(frozenTime(d.t).AddDate(0, 0, -1)))
	d.Server, d.served = s, served
	go func() { served <- s.Serve() }()
	eventually(d.t, "the data is loaded", func() bool { return !s.store.IsLoading() || len(served) > 0 })
	if len(served) > 0 {
		d.t.Fatal("the start has failed: ", <-served)
	}
	setTime(s, frozenTime(d.t))
}

// fail makes one kind of operation fail.
func (d *diskServer) fail(kind vfstest.Kind) {
	d.disk.FailWith(func(op vfstest.Operation) error {
		if op.Kind == kind {
			return syscall.ENOSPC
		}
		return nil
	})
}

// await lets time pass for the AOF, but not for keys, until it fails or works.
func (d *diskServer) await(failing bool) {
	d.t.Helper()
	aof := d.store.AOF()
	eventually(d.t, fmt.Sprint("the AOF is failing: ", failing), func() bool {
		d.clock.NotBefore(d.clock.Now() + int64(time.Second))
		return failing && aof.Err() != nil || !failing && aof.Trouble() == nil
	})
}

func (d *diskServer) repair() {
	d.t.Helper()
	d.disk.FailWith(nil)
	d.await(false)
}

// end ends the server as the program does after SHUTDOWN.
func (d *diskServer) end() {
	if err := d.Shutdown(context.Background()); err != nil {
		d.t.Error(err)
	}
}

// kill ends the server, and lets nothing more reach the disk.
func (d *diskServer) kill() {
	d.disk.FailWith(func(vfstest.Operation) error { return syscall.EIO })
	d.end()
}

// mayEnd sends SHUTDOWN, and reports whether the server has agreed.
func (d *diskServer) mayEnd(command string) bool {
	c, refusal := dial(d.t, d.Server), make(chan string, 1)
	c.send(encode(strings.Fields(command)...))
	go func() {
		reply, _ := readReply(c.in) // there is none if the server ends
		refusal <- reply
	}()
	select {
	case <-d.EndRequested():
		return true
	case reply := <-refusal:
		if reply != noShutdown {
			d.t.Fatalf("%s: %q", command, reply)
		}
		return false
	}
}

// TestChangesAreRefusedWhileAOFFails, however they come, while decisions and the replicas go on.
func TestChangesAreRefusedWhileAOFFails(t *testing.T) {
	parallel(t)
	for _, kind := range []vfstest.Kind{vfstest.OpWrite, vfstest.OpSync} {
		d := startOnDisk(t, 1, "everysec", false)
		c, queued := dial(t, d.Server), dial(t, d.Server)
		expectReplies(t, c, "CL.ASSIGN a PLAN pro => OK")
		expectReplies(t, queued, "MULTI => OK\nCL.ASSIGN a BLOCK => QUEUED")
		d.fail(kind)
		expectReplies(t, c, "CL.THROTTLE k 9 1 3600 => [0 10 9 *\nCL.CHECK a api 1 => [0 *")
		d.await(true)
		before := digest(d.Server)
		expectReplies(t, queued, "EXEC => -EXECABORT Transaction discarded because of: "+diskRefusal[1:])
		expectReplies(t, c, strings.ReplaceAll(`
			CL.ASSIGN a BLOCK => refused
			CL.ASSIGN a PLAN pro => refused
			CL.UNASSIGN a ALL => refused
			CL.RESET a => refused
			DEL k => refused
			UNLINK k k1 k2 k3 k4 => refused
			EVAL return(redis.call('cl.reset','a')) 0 => refused*
			MULTI => OK
			CL.CHECK a api 1 => QUEUED
			CL.RESET a => refused
			EXEC => -EXECABORT *`, "refused", diskRefusal))
		if digest(d.Server) != before {
			t.Error("a refused change has changed something")
		}
		expectReplies(t, c, `
			CL.CHECK a api 1 => [0 * 1999998 *
			CL.CHARGE a api 1 => [0 * 1999997 *
			CL.THROTTLE k 9 1 3600 => [0 10 8 *
			INCR n => 1
			EVAL return(redis.call('del','n')) 0 => 1`)
		if obstacles := d.obstacles(); len(obstacles) > 0 {
			t.Error("a server that decides is not ready: ", obstacles)
		}
		d.repair()
		expectReplies(t, c, "CL.ASSIGN a BLOCK => OK")
	}
}

// TestFirstFailingWriteGetsNoOK: only the replies to changes become errors, and a repeat gets no OK
// before the change is written.
func TestFirstFailingWriteGetsNoOK(t *testing.T) {
	parallel(t)
	const assign, call = "CL.ASSIGN a BLOCK", "CL.THROTTLE k 9 1 3600"
	const script = "EVAL redis.call('cl.assign','a','BLOCK')return(redis.call('cl.assign','a','PLAN','pro')) 0"
	for name, pipeline := range map[string][][2]string{
		"calls": {{call, "[0 10 9 *"}, {assign, diskDoubt}, {"CL.ASSIGN a PLAN gold", "-ERR unknown plan *"}, {assign, diskDoubt},
			{"CL.RESET b", diskDoubt}, {call, "[0 10 8 *"}},
		"transaction": {{"MULTI", "OK"}, {assign, "QUEUED"}, {call, "QUEUED"}, {"EXEC", diskDoubt}, {call, "[0 10 8 *"}},
		"script":      {{"PING", "PONG"}, {script, diskDoubt}, {"PING", "PONG"}},
		"muted":       {{"CLIENT REPLY SKIP", ""}, {assign, ""}, {call, "[0 10 9 *"}},
	} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				d := startOnDisk(t, 1, "no", false)
				c := dial(t, d.Server)
				d.fail(vfstest.OpWrite)
				var all string
				for _, each := range pipeline {
					all += encode(strings.Fields(each[0])...)
				}
				c.send(all)
				failed := false // a later change may be in a later batch, which is refused at once
				for _, each := range pipeline {
					if each[1] == "" {
						continue
					}
					got := c.reply()
					if !fits(each[1], got) && !(failed && got == diskRefusal) {
						t.Errorf("%s: %s, want %s", each[0], got, each[1])
					}
					failed = failed || got == diskDoubt
				}
				expectReplies(t, c, "CL.CHECK a api 1 => [2 *\n"+assign+" => "+diskRefusal)
				d.repair()
				c.expect(assign, "OK")
				d.kill()
				d.start()
				expectReplies(t, dial(t, d.Server), "CL.CHECK a api 1 => [2 *")
			})
		})
	}
}

// TestAOFIsTurnedOffAndOnWhileItFails: without an AOF nothing is promised. With a new one, a change
// waits until it is known whether the disk works.
func TestAOFIsTurnedOffAndOnWhileItFails(t *testing.T) {
	parallel(t)
	d := startOnDisk(t, 1, "everysec", false)
	c := dial(t, d.Server)
	d.fail(vfstest.OpWrite)
	expectReplies(t, c, `
		CL.ASSIGN a BLOCK => `+diskDoubt+`
		CONFIG SET appendonly no => OK
		CL.ASSIGN b BLOCK => OK
		CONFIG SET appendonly yes => OK
		CL.ASSIGN c BLOCK => `+diskRefusal+`
		SHUTDOWN => `+noShutdown+`
		CONFIG SET appendonly no => OK`)
	d.disk.FailWith(nil)
	expectReplies(t, c, "CONFIG SET appendonly yes => OK\nCL.ASSIGN d BLOCK => OK")
	d.kill()
	d.start()
	expectReplies(t, dial(t, d.Server), "EXISTS cl:{a} cl:{b} cl:{d} => 3\nEXISTS cl:{c} => 0")
}

// TestShutdownWhileAOFFails: a snapshot that could be saved does not count. Once the disk works, a
// shutdown does not wait for the next retry.
func TestShutdownWhileAOFFails(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		for _, kind := range []vfstest.Kind{vfstest.OpWrite, vfstest.OpSync} {
			for _, last := range []string{"SHUTDOWN", "SHUTDOWN NOSAVE", "SHUTDOWN FORCE"} {
				d := startOnDisk(t, 1, "everysec", true)
				d.disk.FailWith(func(op vfstest.Operation) error {
					if op.Kind == kind && strings.Contains(op.Name, "appendonly") {
						return syscall.ENOSPC
					}
					return nil
				})
				c := dial(t, d.Server)
				c.run("CL.THROTTLE k 9 1 3600")
				d.await(true)
				expectReplies(t, c, "CL.THROTTLE k 9 1 3600 => [0 10 8 *\nSAVE => OK")
				if d.mayEnd("SHUTDOWN") || d.mayEnd("SHUTDOWN SAVE") {
					t.Fatal("the server ends")
				}
				if last != "SHUTDOWN" {
					if !d.mayEnd(last) {
						t.Error(last, "is refused")
					}
					continue
				}
				d.disk.FailWith(nil)
				if !d.mayEnd(last) && kind == vfstest.OpWrite {
					t.Fatal("the server stays although the disk works")
				}
				eventually(t, "no rewrite is in the way", func() bool { return d.endsSoon() || d.mayEnd(last) })
				d.end()
				d.start()
				dial(t, d.Server).expect("CL.THROTTLE k 9 1 3600", "[0 10 7 -1 10800]")
			}
		}
	})
}

// TestDiskFailsDuringShutdown: it is too late to stay up, so a call that can't be written is not answered.
func TestDiskFailsDuringShutdown(t *testing.T) {
	parallel(t)
	d := startOnDisk(t, 1, "everysec", false)
	c := dial(t, d.Server)
	if !d.mayEnd("SHUTDOWN") {
		t.Fatal("the server stays")
	}
	expectReplies(t, c, "CL.THROTTLE k 9 1 3600 => [0 10 9 *")
	d.fail(vfstest.OpWrite)
	c.send(encode("CL.THROTTLE", "k", "9", "1", "3600"))
	c.closed()
}

// TestReplicaWithFailingAOF applies everything, and has it on disk once that works.
func TestReplicaWithFailingAOF(t *testing.T) {
	parallel(t)
	master, d := startServer(t, policyFileWith(t, diskPolicies)), startOnDisk(t, 1, "always", false)
	follows(t, d.Server, address(master))
	d.await(false)
	d.fail(vfstest.OpWrite)
	c := dial(t, master)
	expectReplies(t, c, "CL.ASSIGN a BLOCK => OK\nWAIT 1 0 => 1")
	d.await(true)
	expectReplies(t, c, "CL.ASSIGN b BLOCK => OK\nCL.UNASSIGN a ALL => 1\nWAIT 1 0 => 1")
	sameDigest(t, master, d.Server)
	d.repair()
	d.kill()
	d.start()
	expectReplies(t, dial(t, d.Server), "KEYS * => [\"cl:{b}\"]")
}

// breakAOF puts a file in the place of a server's AOF folder, so that every rewrite fails.
func breakAOF(t *testing.T, s *Server) (repair func()) {
	folder := filepath.Join(s.config().Dir, s.config().AppendDirname)
	eventually(t, "the folder is replaced", func() bool { return os.RemoveAll(folder) == nil && os.WriteFile(folder, nil, 0o600) == nil })
	repair = func() {
		_ = os.Remove(folder) // it may be a folder again
		eventually(t, "the AOF works", func() bool { return s.store.AOF().Trouble() == nil })
	}
	cleanUp(t, repair)
	return repair
}

// TestKeysDoNotMoveToFailingAOF, since the source would delete the only copy that is on a disk.
func TestKeysDoNotMoveToFailingAOF(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		m := startSlotMove(t, withLog("everysec", nil), "bar")
		repair := breakAOF(t, m.nodes[1])
		m.want(m.source, "-ERR Target instance replied with error: MISCONF *", m.migrate("bar", "")...)
		m.want(m.source, proLeft(8), "CL.CHECK", "bar", "api", "1")

		for _, c := range []*client{m.source, m.target} {
			c.expect(fmt.Sprintf("CLUSTER SETSLOT %d STABLE", m.slot), "OK")
		}
		if err := m.nodes[1].persistAOF(); err == nil {
			t.Error("the target would confirm the keys of a slot job")
		}
		target := idsOf(m.nodes)[1]
		beginJob(t, m.nodes[0], m.nodes[1], fmt.Sprint(m.slot, m.slot))
		repair()
		eventually(t, "the slot has moved", func() bool { return m.nodes[1].view.Load().Owner(m.slot).ID == target })
		if countInAOF(m.nodes[1], "cl:{bar}") == 0 {
			t.Error("the target owns the customer without having written it")
		}
	})
}

// TestConsoleKnowsTheWordsOfDoubt: the page has only the reply's text to tell that a change was made.
func TestConsoleKnowsTheWordsOfDoubt(t *testing.T) {
	script, err := os.ReadFile("web/console/api.js")
	words := regexp.MustCompile(`const inEffect = "(.+)";`).FindSubmatch(script)
	if words == nil {
		t.Fatal("api.js has no inEffect: ", err)
	}
	if text := string(words[1]); !strings.Contains(diskDoubt, text) || strings.Contains(diskRefusal, text) {
		t.Errorf("%q does not tell %q from %q", text, diskDoubt, diskRefusal)
	}
}
