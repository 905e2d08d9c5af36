package server

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

// TestWhichCallsAreSkipped: only the default AOF skips calls by itself, and appendfsync always never does.
func TestWhichCallsAreSkipped(t *testing.T) {
	parallel(t)
	for _, row := range []struct{ args, change, skipped string }{
		{"", "timeout 0", "1"},
		{"--save 60 1", "timeout 0", "1"},
		{"../../cellserver.conf", "timeout 0", "1"},
		{"../../deploy/durable.conf", "timeout 0", "1"},
		{"--aof-min-ttl 0", "timeout 0", "0"},
		{"--appendonly yes", "timeout 0", "0"},
		{"", "appendonly yes", "0"},
		{"--appendfsync always", "timeout 0", "0"},
		{"", "appendfsync always", "0"},
		{"--appendfsync always", "appendfsync everysec", "1"},
		{"--aof-slack-percent 0.1", "timeout 0", "1"},
	} {
		t.Run(row.args+", then "+row.change, func(t *testing.T) {
			runIn(t, t.TempDir(), row.args, "CONFIG SET "+row.change, "OK", "CL.THROTTLE short 15 30 60", "*",
				"CL.THROTTLE hourly 15 30 3600", "*", "CL.THROTTLE budget WINDOW 10000 MONTH", "*",
				"INFO persistence", "*aof_skipped_changes:"+row.skipped+"*")
		})
	}
}

// TestDefaultAOFOnFailingDisk fails the disk from each step of a start on, with each kind of earlier files.
func TestDefaultAOFOnFailingDisk(t *testing.T) {
	parallel(t)
	onDisk := func(c *Config) { c.Dir = "." }
	for name, earlier := range map[string][]func(*Config){
		"nothing":                  nil,
		"a snapshot":               {withoutAOF(onDisk)},
		"an AOF":                   {onDisk},
		"a snapshot after the AOF": {onDisk, withoutAOF(onDisk)},
	} {
		t.Run(name, func(t *testing.T) {
			for steps, hasFailed := 0, true; hasFailed; steps++ {
				inFakeTime(t, func(t *testing.T) {
					disk := vfstest.NewDisk(1)
					start := func(configure func(*Config)) (*Server, *client) {
						s := newServerOn(t, disk, configure)
						serveLoaded(t, s)
						return s, dial(t, s)
					}
					for _, configure := range earlier {
						s, c := start(configure)
						c.run("INCR n")
						stopServer(t, s)
					}
					var writes atomic.Int64
					disk.FailWith(func(op vfstest.Operation) error {
						if isRead := op.Kind == vfstest.OpOpen || op.Kind == vfstest.OpRead || op.Kind == vfstest.OpList; isRead || writes.Add(1) <= int64(steps) {
							return nil
						}
						return syscall.EROFS
					})
					s, c := start(onDisk)
					hasFailed = writes.Load() > int64(steps)
					c.expect("INCR n", []string{"1", "2", "3"}[len(earlier)])
					if got := c.run("DEL other"); !strings.HasPrefix(got, "-MISCONF") {
						t.Errorf("after %d steps, DEL gets %s", steps, got)
					}
					disk.FailWith(nil)
					eventually(t, "changes are accepted", func() bool { return c.run("DEL other") == "0" })
					c.send("SHUTDOWN NOSAVE\r\n")
					<-s.EndRequested()
					stopServer(t, s)
					_, c = start(onDisk)
					c.expect("INCR n", []string{"2", "3", "4"}[len(earlier)])
				})
			}
		})
	}
}

// TestSlowDiskCausesNoLoadingError: a client that comes as soon as the port is open waits for the first AOF.
func TestSlowDiskCausesNoLoadingError(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		s := newServer(t, nil)
		s.store.Disk = slowSyncDisk{}
		c := dial(t, s)
		serve(t, s)
		c.expect("PING", "PONG")
	})
}

type slowSyncDisk struct{ vfs.OS }

func (d slowSyncDisk) SyncDir(dir string) error {
	time.Sleep(2 * loadPatience)
	return d.OS.SyncDir(dir)
}

func TestAOFFollowsDir(t *testing.T) {
	parallel(t)
	first, second := t.TempDir(), t.TempDir()
	s := startServer(t, func(c *Config) { c.Dir, c.EnableProtectedConfigs = first, "yes" })
	c := dial(t, s)
	c.expect("SET k v", "OK")
	if got := c.do("CONFIG", "SET", "dir", second); got != "OK" {
		t.Fatal(got)
	}
	c.expect("DEL other", "0") // which waits for the new AOF
	c.expect("SET later v", "OK")
	c.send("SHUTDOWN NOSAVE\r\n")
	<-s.EndRequested()
	stopServer(t, s)
	runIn(t, second, "", "DBSIZE", "2")
	runIn(t, first, "", "DBSIZE", "1")
}

func TestEmptyStartIsLogged(t *testing.T) {
	parallel(t)
	dir := t.TempDir()
	for _, run := range []struct {
		args   string
		isTold bool
	}{{"--save", false}, {"", true}, {"", false}} {
		if log := runIn(t, dir, run.args); strings.Contains(log, "No data was found in "+dir) != run.isTold {
			t.Errorf("%+v:\n%s", run, log)
		}
	}
}
