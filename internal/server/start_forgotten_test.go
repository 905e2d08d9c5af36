package server

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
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
		if got := c.reply(); !fits(dialogue[i+1], got) {
			t.Errorf("%s: got %s, want %s", dialogue[i], got, dialogue[i+1])
		}
	}
	stopServer(t, s)
	defer os.Remove(filepath.Join(dir, s.config().LogFile))
	return logged()
}

func TestForgottenConfigurationLosesNothing(t *testing.T) {
	parallel(t)
	dir := t.TempDir()
	runIn(t, dir, "../../deploy/durable.conf", "INCR n", "1")
	runIn(t, dir, "", "INCR n", "2")
	runIn(t, dir, "../../deploy/durable.conf", "INCR n", "3")
	runIn(t, dir, "../../cellserver.conf", "INCR n", "4")
	if log := runIn(t, dir, "../../deploy/durable.conf", "INCR n", "5"); strings.Contains(log, "WARNING") {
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
	log := runIn(t, dir, "--save", "INCR n", "1", "CONFIG SET appendonly yes", "-ERR CONFIG SET failed * another server *",
		"CONFIG SET save \"60 1\"", "-ERR CONFIG SET failed * another server *", "SAVE", "-ERR")
	if !strings.Contains(log, "has an AOF, which was not loaded") {
		t.Error(log)
	}
	stopServer(t, first)
	runIn(t, dir, "", "INCR n", "11")
}

// TestRewriteKeepsWhatIsSaved: after CONFIG REWRITE, the next start saves as the running server did.
func TestRewriteKeepsWhatIsSaved(t *testing.T) {
	parallel(t)
	const redisPoints = "3600 1 300 100 60 10000"
	for _, row := range []struct{ before, change, save, appendonly, minTTL, added string }{
		{"", "timeout 0", "3600 1", "yes", "5", ""},
		{"", `save ""`, "", "yes", "5", `save "" appendonly yes aof-min-ttl 5`},
		{"", "appendonly no", redisPoints, "no", "0", "appendonly no"},
		{"", "appendonly yes", redisPoints, "yes", "0", "appendonly yes"},
		{"", "aof-min-ttl 0", "3600 1", "yes", "0", "aof-min-ttl 0"},
		{"save 60 1\naof-min-ttl 9", "appendonly yes", "60 1", "yes", "9", "appendonly yes"},
		{`save ""`, "timeout 0", "", "no", "0", ""},
		{`save ""`, "appendonly yes", "", "yes", "0", "appendonly yes"},
	} {
		dir := t.TempDir()
		file := filepath.Join(dir, "cellserver.conf")
		replaceFile(t, file, row.before+"\n")
		query, want := "CONFIG GET save appendonly aof-min-ttl", fmt.Sprintf(`["save" %q "appendonly" %q "aof-min-ttl" %q]`, row.save, row.appendonly, row.minTTL)
		runIn(t, dir, file, "CONFIG SET "+row.change, "OK", query, want, "CONFIG REWRITE", "OK")
		runIn(t, dir, file, query, want)
		text, _ := os.ReadFile(file)
		added := regexp.MustCompile(`(?m)^(save|appendonly|aof-).*`).FindAllString(strings.TrimPrefix(string(text), row.before), -1)
		if strings.Join(added, " ") != row.added {
			t.Errorf("%+v: the file is\n%s", row, text)
		}
	}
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
		{"../../deploy/durable.conf", "appendonly no", 0},
		{"", "appendonly no", 0},
		{"", `save ""`, 0},
		{"--appendonly no", `save ""`, 1},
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
