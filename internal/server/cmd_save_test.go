package server

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

const (
	rewriteStarted = "Background append only file rewriting started"
	slowFsync      = 200 * time.Millisecond
)

// startWithSlowFsync starts a server with an AOF, in fake time, and returns once its disk is quiet.
func startWithSlowFsync(t *testing.T, disk vfs.FS, shards int) *Server {
	s := newServerOn(t, vfstest.Gated{FS: disk, Gate: func(kind vfstest.Kind) error {
		if kind == vfstest.OpSync || kind == vfstest.OpSyncDir {
			time.Sleep(slowFsync)
		}
		return nil
	}}, func(c *Config) { c.Dir, c.AppendOnly, c.Save, c.Shards = ".", true, nil, shards })
	serveLoaded(t, s)
	time.Sleep(10 * time.Second)
	return s
}

func TestCallsDuringBGREWRITEAOF(t *testing.T) {
	parallel(t)
	for _, shards := range []int{1, 4} {
		inFakeTime(t, func(t *testing.T) {
			s := startWithSlowFsync(t, vfstest.NewDisk(1), shards)
			admin, caller := dial(t, s), dial(t, s)
			admin.send("BGREWRITEAOF\r\nBGREWRITEAOF\r\n")
			var waited time.Duration
			for i := range 500 {
				began := time.Now()
				caller.expect("INCR n", fmt.Sprint(i+1))
				waited += time.Since(began).Truncate(5 * time.Millisecond) // without the round trip
				time.Sleep(10 * time.Millisecond)
			}
			if waited > slowFsync {
				t.Errorf("%d shards: calls have waited for %v, which is more than one fsync", shards, waited)
			}
			for _, want := range []string{rewriteStarted, "-ERR Background append only file rewriting already in progress"} {
				if got := admin.reply(); got != want {
					t.Errorf("got %s, want %s", got, want)
				}
			}
		})
	}
}

// Other clients wait for such a transaction, and get no BUSY.
func TestBGREWRITEAOFInTransaction(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		s := startWithSlowFsync(t, vfstest.NewDisk(1), 1)
		admin, caller := dial(t, s), dial(t, s)
		dialogue{{"MULTI", "OK"}, {"INCR n", "QUEUED"}, {"BGREWRITEAOF", "QUEUED"}, {"INCR n", "QUEUED"}}.run(t, admin)
		admin.send("EXEC\r\n")
		time.Sleep(slowFsync / 2)
		caller.expect("INCR n", "3")
		if got, want := admin.reply(), "[1 "+rewriteStarted+" 2]"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

// Nothing is lost if the AOF is closed during any of the rewrite's first fsyncs.
func TestBGREWRITEAOFIsInterrupted(t *testing.T) {
	parallel(t)
	for name, meanwhile := range map[string]dialogue{
		"by a stop":     nil,
		"by CONFIG SET": {{"CONFIG SET appendonly no", "OK"}, {"CONFIG SET appendonly yes", "OK"}},
	} {
		for after := slowFsync / 2; after < 6*slowFsync; after += slowFsync {
			t.Run(fmt.Sprint(name, " after ", after), func(t *testing.T) {
				inFakeTime(t, func(t *testing.T) {
					disk := vfstest.NewDisk(1)
					s := startWithSlowFsync(t, disk, 1)
					caller := dial(t, s)
					dial(t, s).send("INCR n\r\nBGREWRITEAOF\r\n")
					time.Sleep(after)
					meanwhile.run(t, caller)
					caller.expect("INCR n", "2")
					if err := s.Shutdown(t.Context()); err != nil {
						t.Fatal(err)
					}
					dial(t, startWithSlowFsync(t, disk, 1)).expect("INCR n", "3")
				})
			})
		}
	}
}

// This is what "echo BGREWRITEAOF | nc" does.
func TestBGREWRITEAOFAfterEndOfInput(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		s := startServer(t, withLog("everysec", configure))
		eventually(t, "the first base is there", func() bool { return s.store.AOF().Stats().Rewrites > 0 })
		admin := dial(t, s)
		admin.send("BGREWRITEAOF\r\n")
		if err := admin.Conn.(*net.TCPConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
		if got := admin.reply(); got != rewriteStarted {
			t.Error(got)
		}
	})
}
