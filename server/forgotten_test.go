package server

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// runIn starts a server with a command line, sends it commands, each followed by its reply, and stops
// it. It returns the log of that run.
func runIn(t *testing.T, dir, args string, dialogue ...string) string {
	t.Helper()
	s, logged := startLogged(t, func(c *Config) {
		port, bind := c.Port, c.Bind
		if err := c.Load(strings.Fields(args), nil); err != nil {
			t.Fatal(err)
		}
		c.Dir, c.Port, c.Bind = dir, port, bind
	})
	c := dial(t, s)
	for i := 0; i < len(dialogue); i += 2 {
		c.send(dialogue[i] + "\r\n") // inline, so that it can have quotes
		c.expectReplies(dialogue[i], dialogue[i+1])
	}
	if err := s.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer os.Remove(filepath.Join(dir, s.config().LogFile))
	return logged()
}

func TestForgottenConfigurationLosesNothing(t *testing.T) {
	parallel(t)
	dir := t.TempDir()
	runIn(t, dir, "../deploy/durable.conf", "INCR n", "1")
	runIn(t, dir, "", "INCR n", "2")
	runIn(t, dir, "../deploy/durable.conf", "INCR n", "3")
	runIn(t, dir, "../cellserver.conf", "INCR n", "4")
	if log := runIn(t, dir, "../deploy/durable.conf", "INCR n", "5"); strings.Contains(log, "WARNING") {
		t.Error(log)
	}
}

func TestAOFOfRunningServerIsLeftAlone(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("folders are not locked")
	}
	parallel(t)
	first := startServer(t, withLog("everysec", nil))
	dir := first.config().Dir
	dial(t, first).expect("INCRBY n 10", "10")
	log := runIn(t, dir, "--save", "INCR n", "1", "CONFIG SET appendonly yes",
		"-ERR CONFIG SET failed (possibly related to argument 'appendonly') - Unable to turn on AOF. Check server logs.")
	if !strings.Contains(log, "because another process uses it") {
		t.Error(log)
	}
	if err := first.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	runIn(t, dir, "", "INCR n", "11")
}

func TestRewriteKeepsTheAOFOff(t *testing.T) {
	parallel(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "cellserver.conf")
	if err := os.WriteFile(file, []byte("save \"\"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	runIn(t, dir, file, "CONFIG REWRITE", "OK", "CONFIG SET appendonly yes", "OK", "INCR n", "1")
	runIn(t, dir, file, "INCR n", "2", "CONFIG SET appendonly no", "OK", "CONFIG REWRITE", "OK")
	runIn(t, dir, file, "INCR n", "1")
}

func TestForgottenSettingIsReported(t *testing.T) {
	parallel(t)
	for _, row := range []struct{ usual, once, warning string }{
		{"--appendonly yes --save", "--appendonly no --save", "has an AOF, which was not loaded"},
		{"--dbfilename limits.rdb", "--save", `limits.rdb" is newer`},
		{"--appendonly yes --save --appenddirname aof", "", `appendonly.aof.manifest" is newer`},
		{"--appendonly yes --save --appendfilename limits", "--appendonly yes", `limits.manifest" is newer`},
		{"--cluster-enabled yes", "", "but cluster-enabled is no"},
		{"", "--stop-writes-on-bgsave-error yes", "stops all decisions"},
	} {
		dir := t.TempDir()
		if log := runIn(t, dir, row.usual) + runIn(t, dir, row.usual); strings.Contains(log, "WARNING") {
			t.Errorf("%s:\n%s", row.usual, log)
		}
		if log := runIn(t, dir, row.once); !strings.Contains(log, row.warning) {
			t.Errorf("%q after %q:\n%s", row.once, row.usual, log)
		}
	}
}

func TestEndOfSavingIsReported(t *testing.T) {
	parallel(t)
	for _, row := range []struct {
		args, change string
		warnings     int
	}{
		{"../deploy/durable.conf", "appendonly no", 1},
		{"", `save ""`, 1},
		{"--appendonly yes", `appendonly no save ""`, 1},
		{"--appendonly yes", "appendonly no", 0},
		{"", `save "" appendonly yes`, 0},
	} {
		log := runIn(t, t.TempDir(), row.args, "CONFIG SET "+row.change, "OK", "CONFIG SET timeout 600", "OK")
		if strings.Count(log, "nothing is saved any more") != row.warnings {
			t.Errorf("%+v:\n%s", row, log)
		}
	}
}
