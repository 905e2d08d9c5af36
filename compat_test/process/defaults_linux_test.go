package process_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sys/unix"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A site is one directory, in which a test starts and ends servers.
type site struct {
	*harness.Process
	t         *testing.T
	client    *redis.Client
	dir       string
	arguments []string
}

// usage is what a server holds of the calls that spend makes.
type usage struct {
	hasPlan        bool
	hourly, budget int64
}

// spent is the usage after so many times spend.
func spent(times int64) usage { return usage{times > 0, 3 * times, 9 * times} }

func (s *site) start(more ...string) {
	s.t.Helper()
	port := testenv.FreePort(s.t)
	arguments := append(append([]string{}, s.arguments...), "--port", fmt.Sprint(port), "--bind", "127.0.0.1", "--dir", s.dir)
	s.Process = harness.Launch(s.t, false, port, append(append(arguments, harness.ShippedPolicyArguments(s.t)...), more...))
	s.client = harness.GoRedis(s.t, s.Process, func(o *redis.Options) { o.MaxRetries = -1 })
}

func (s *site) try(command string) (any, error) {
	var words []any
	for word := range strings.FieldsSeq(command) {
		words = append(words, word)
	}
	return s.client.Do(s.t.Context(), words...).Result()
}

func (s *site) do(command string) any {
	s.t.Helper()
	reply, err := s.try(command)
	if err != nil {
		s.t.Fatalf("%s: %v", command, err)
	}
	return reply
}

func (s *site) decide() {
	s.t.Helper()
	s.do("CL.THROTTLE hourly 99 1 3600 3")
	for range 9 {
		s.do("CL.THROTTLE budget WINDOW 50000000 MONTH 1")
	}
}

func (s *site) spend() {
	s.t.Helper()
	s.do("CL.ASSIGN acme PLAN pro")
	s.decide()
}

func (s *site) expect(want usage) {
	s.t.Helper()
	used := func(command string) int64 {
		reply := s.do(command).([]any)
		return reply[1].(int64) - reply[2].(int64)
	}
	got := usage{
		hasPlan: strings.Contains(fmt.Sprint(s.do("CL.CHECK acme api 0")), "1000/1m"),
		hourly:  used("CL.THROTTLE hourly 99 1 3600 0"), budget: used("CL.THROTTLE budget WINDOW 50000000 MONTH 0"),
	}
	if got != want {
		s.t.Errorf("the server has %+v, want %+v", got, want)
	}
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

// spendWithoutAOF leaves a snapshot alone in the directory.
func (s *site) spendWithoutAOF() {
	s.start("--appendonly", "no")
	s.spend()
	s.Stop(syscall.SIGTERM)
}

// makeReadOnly needs a directory from mountSmallDisk.
func (s *site) makeReadOnly() (repair func()) {
	remount := func(flags uintptr) {
		if err := unix.Mount("", s.dir, "", unix.MS_REMOUNT|flags, ""); err != nil {
			s.t.Fatal(err)
		}
	}
	remount(unix.MS_RDONLY)
	return func() { remount(0) }
}

// fill needs a directory from mountSmallDisk.
func (s *site) fill() (repair func()) {
	if err := os.WriteFile(s.path("filler"), make([]byte, 2*smallDiskBytes), 0o600); err == nil {
		s.t.Fatal("the disk is not full")
	}
	return func() { _ = os.Remove(s.path("filler")) }
}

// expectTrouble checks that the server decides calls, refuses assignments and says so, until it is repaired.
func (s *site) expectTrouble(repair func()) {
	s.t.Helper()
	s.decide()
	if _, err := s.try("CL.ASSIGN acme PLAN pro"); err == nil || !strings.HasPrefix(err.Error(), "MISCONF") {
		s.t.Errorf("CL.ASSIGN: %v, want MISCONF", err)
	}
	if code, out, _ := harness.ExitCode(s.t, "status", "--url", "redis://"+s.Address); code == 0 || !strings.Contains(out, "cannot write its AOF") {
		s.t.Errorf("status exits with %d:\n%s", code, out)
	}
	repair()
	harness.WaitFor(s.t, "assignments are accepted", func() bool {
		_, err := s.try("CL.ASSIGN acme PLAN pro")
		return err == nil
	})
}

// startsOnBadDisk returns a row's run, for a disk that fails before the start. The directory has the
// files that before has left.
func startsOnBadDisk(before func(*site), breakDisk func(*site) (repair func())) func(*site) {
	return func(s *site) {
		mountSmallDisk(s.t, s.dir)
		if before != nil {
			before(s)
		}
		repair := breakDisk(s)
		s.start()
		s.expectTrouble(repair)
	}
}

func spendAndCrash(s *site) {
	s.start()
	s.spend()
	s.Kill()
}

// TestWhatIsKept takes a server through each situation, ends it in both ways, and starts it again.
func TestWhatIsKept(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	root, _ := filepath.Abs("../..")
	durable := root + "/deploy/durable.conf"
	redisConf := filepath.Join(t.TempDir(), "redis.conf")
	harness.WriteText(t, redisConf, "stop-writes-on-bgsave-error yes\nappendonly no\nappendfsync everysec\n")
	spends := func(s *site) {
		s.start()
		s.spend()
	}
	for _, row := range []struct {
		name            string
		arguments       []string
		run             func(*site) // leaves a server running
		stopped, killed int64       // how many times spend is kept
	}{
		{"no settings", nil, spends, 1, 1},
		{"cellserver.conf", []string{root + "/cellserver.conf"}, spends, 1, 1},
		{"durable.conf", []string{durable}, spends, 1, 1},
		{"a stock redis.conf", []string{redisConf}, spends, 1, 0},
		{"a stock redis.conf after a crash", nil, func(s *site) {
			spendAndCrash(s)
			s.arguments = []string{redisConf}
			spends(s)
		}, 2, 1},
		{"a stock redis.conf with durable.conf", []string{redisConf, "--include", durable}, spends, 1, 1},
		{"durable.conf, and the AOF is turned off", []string{durable}, func(s *site) {
			s.start()
			s.do("CONFIG SET appendonly no")
			s.spend()
		}, 1, 0},
		{"only save \"\"", []string{"--save", ""}, func(s *site) {
			spends(s)
			s.t.Cleanup(func() {
				if files, err := os.ReadDir(s.dir); err != nil || len(files) > 0 {
					s.t.Errorf("the directory has %v: %v", files, err)
				}
			})
		}, 0, 0},
		{"a test helper", []string{"--save", "", "--test-mode", "yes", "--enable-debug-command", "local"}, func(s *site) {
			spends(s)
			s.do("DEBUG ADVANCE-CLOCK 1000")
		}, 0, 0},
		{"appendfsync always", []string{"--appendonly", "yes", "--appendfsync", "always"}, spends, 1, 1},

		{"read-only", nil, startsOnBadDisk(nil, (*site).makeReadOnly), 1, 1},
		{"read-only with a snapshot", nil, startsOnBadDisk((*site).spendWithoutAOF, (*site).makeReadOnly), 2, 2},
		{"read-only with an AOF", nil, startsOnBadDisk(spendAndCrash, (*site).makeReadOnly), 2, 2},
		{"full", nil, startsOnBadDisk(nil, (*site).fill), 1, 1},
		{"full with a snapshot", nil, startsOnBadDisk((*site).spendWithoutAOF, (*site).fill), 2, 2},
		{"the disk fills later", nil, func(s *site) {
			mountSmallDisk(s.t, s.dir)
			spends(s)
			repair := s.fill()
			for i := range 100 { // the AOF's last page still has room
				s.do(fmt.Sprint("CL.THROTTLE other", i, " 99 1 3600"))
			}
			s.expectTrouble(repair)
		}, 2, 2},
		{"only snapshots fail", nil, func(s *site) {
			if err := os.Mkdir(s.path("temp-dump.rdb"), 0o700); err != nil {
				s.t.Fatal(err)
			}
			spends(s)
		}, 1, 1},

		{"a snapshot and no AOF", nil, func(s *site) {
			s.spendWithoutAOF()
			spends(s)
			s.Stop(syscall.SIGTERM)
			s.start("--appendonly", "no") // which finds a current snapshot
			s.expect(spent(2))
			s.Stop(syscall.SIGTERM)
			spends(s)
		}, 3, 3},
		{"an older snapshot is copied in", nil, func(s *site) {
			spends(s)
			s.Stop(syscall.SIGTERM)
			backup := harness.ReadText(s.t, s.path("dump.rdb"))
			spends(s)
			s.Stop(syscall.SIGTERM)
			if strings.Contains(s.Stdout, "not loaded") {
				s.t.Errorf("a warning after a clean stop:\n%s", s.Stdout)
			}
			harness.WriteText(s.t, s.path("dump.rdb"), backup)
			code, _, stderr := harness.ExitCode(s.t, "--port", fmt.Sprint(testenv.FreePort(s.t)), "--dir", s.dir)
			if code != 1 || !strings.Contains(stderr, "cellserver restore") {
				s.t.Errorf("the server exits with %d: %s", code, stderr)
			}
			if err := os.Remove(s.path("dump.rdb")); err != nil {
				s.t.Fatal(err)
			}
			s.start()
		}, 2, 2},
		{"a second server", nil, func(s *site) {
			spends(s)
			for _, more := range [][]string{nil, {"--appendonly", "no"}, {"--dbfilename", "b.rdb", "--appenddirname", "b"}} {
				arguments := append([]string{"--port", fmt.Sprint(testenv.FreePort(s.t)), "--dir", s.dir}, more...)
				if code, _, stderr := harness.ExitCode(s.t, arguments...); code != 1 || !strings.Contains(stderr, "--dir") {
					s.t.Errorf("a second server with %q exits with %d: %s", more, code, stderr)
				}
			}
			guest := &site{t: s.t, dir: s.dir}
			guest.start("--save", "")
			guest.spend()
			guest.expect(spent(1))
			guest.Stop(syscall.SIGTERM)
		}, 1, 1},
		{"a replica", nil, func(s *site) {
			master := &site{t: s.t, dir: s.t.TempDir()}
			master.start()
			s.start(append([]string{"--replicaof"}, strings.Split(master.Address, ":")...)...)
			master.spend()
			if got := fmt.Sprint(master.do("WAITAOF 0 1 30000")); !strings.HasSuffix(got, " 1]") {
				s.t.Fatal("WAITAOF:", got)
			}
		}, 1, 1},
	} {
		for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
			t.Run(row.name+"/"+signal.String(), func(t *testing.T) {
				t.Parallel()
				s := &site{t: t, dir: t.TempDir(), arguments: row.arguments}
				row.run(s)
				want := row.stopped
				if signal == syscall.SIGKILL {
					want = row.killed
					s.Kill()
				} else {
					s.Stop(signal)
				}
				s.start()
				s.expect(spent(want))
			})
		}
	}
}
