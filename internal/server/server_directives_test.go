package server

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/cmdinfo"
)

// TestFilesOfMoreDatabases: a start from a snapshot or a log that uses a database which does not exist is refused, in Redis's
// words, and leaves the files alone; with enough databases it finds the keys.
func TestFilesOfMoreDatabases(t *testing.T) {
	parallel(t)
	for _, appendOnly := range []bool{false, true} {
		s := startServer(t, func(c *Config) {
			setAOF(c, appendOnly)
			c.Save = []config.SavePoint{{Seconds: 3600, Changes: 1}}
		})
		c := dial(t, s)
		dialogue{{"SELECT 8", "OK"}, {"CL.THROTTLE k 15 1 3600", "[0 16 15 -1 3600]"}}.run(t, c)
		s = restart(t, s)
		few := *s.config().Clone()
		s = restart(t, s)
		dialogue{{"SELECT 8", "OK"}, {"DBSIZE", "1"}}.run(t, dial(t, s))
		if err := s.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		few.Databases = 8
		if err := startFails(t, few); err == nil || !strings.Contains(err.Error(), ": Data file was created with a Redis server configured to handle more than 8 databases. Raise") {
			t.Errorf("appendonly %v: %v", appendOnly, err)
		}
		few.Databases = 9
		dialogue{{"SELECT 8", "OK"}, {"DBSIZE", "1"}, {"SELECT 9", "-ERR DB index is out of range"}}.run(t, dial(t, startServer(t, func(c *Config) {
			port := c.Port
			*c = few
			c.Port = port
		})))
	}
}

// TestFlushAllOfFewDatabases: the log of a server with few databases names no others.
func TestFlushAllOfFewDatabases(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) { c.AppendOnly, c.AppendFsync, c.Databases = true, "always", 2 })
	dialogue{{"CL.THROTTLE k 15 1 3600", "[0 16 15 -1 3600]"}, {"FLUSHALL", "OK"}}.run(t, dial(t, s))
	if got := changesInAOF(s); !slices.Equal(got, []string{"store 0 k", "flush 0", "flush 1"}) {
		t.Errorf("the AOF has %q", got)
	}
}

// TestRenameAbsentCommand: commands of Redis and Valkey that this server lacks may be disabled and renamed. Their names count
// as taken if they do in Redis 7.0.
func TestRenameAbsentCommand(t *testing.T) {
	parallel(t)
	rows := []struct {
		lines string
		want  string // the error's last line; empty: none
		notes int
	}{
		{`rename-command SPOP ""`, "", 0},
		{`rename-command spop ""` + "\n" + `rename-command Hexpire ""` + "\n" + `rename-command COMMANDLOG ""` + "\n" + `rename-command function ""`, "", 0},
		{`rename-command SPOP abc`, "", 1},
		{"rename-command SPOP abc\nrename-command ABC def", "", 2},
		{"rename-command SPOP spop", "", 1},
		{"rename-command GET get", "", 0},
		{`rename-command GET ""` + "\nrename-command SPOP get", "", 1},
		{`rename-command SPOP ""` + "\nrename-command GET spop", "", 0},
		{"rename-command DEBUG digest", "", 0}, // a command of Redis 8.4
		{`rename-command SPOP ""` + "\n" + `rename-command SPOP ""`, "No such command in rename-command", 0},
		{"rename-command SPOP GET", "Target command name already exists", 0},
		{"rename-command SPOP SADD", "Target command name already exists", 0},
		{"rename-command GET SADD", "Target command name already exists", 0},
		{"rename-command SPOP abc\nrename-command GET ABC", "Target command name already exists", 0},
		{`rename-command nosuch ""`, "No such command in rename-command", 0},
		{`rename-command "" x`, "No such command in rename-command", 0},
		{`rename-command config|get ""`, "No such command in rename-command", 0},
		{"rename-command SPOP x" + strings.Repeat("x", command.MaxNameBytes), "A command's name has at most 128 bytes", 0},
	}
	for _, row := range rows {
		c := config.Default()
		readLines(t, &c, row.lines)
		commands := newOperations(&c)
		r := cmdinfo.NewRenamer(commands.names, newACL(commands).Catalogue().Absent())
		err := r.Rename(c.Renames)
		lines := strings.Split(row.lines, "\n")
		want := fmt.Sprintf(", at line %d\n>>> '%s'\n%s", len(lines), lines[len(lines)-1], row.want)
		if row.want == "" && err != nil || row.want != "" && (err == nil || !strings.HasSuffix(err.Error(), want)) || err == nil && len(r.Notes) != row.notes {
			t.Errorf("%q: %v, notes %q", row.lines, err, r.Notes)
		}
	}
}

// TestWarningsAtTheStart: the log says which settings of a file have no effect, with a warning for each broken promise and one
// line for the rest. CONFIG GET shows the actual values.
func TestWarningsAtTheStart(t *testing.T) {
	parallel(t)
	s, logged := startLogged(t, func(c *Config) {
		readLines(t, c, "maxmemory 1gb\nmaxmemory-policy volatile-ttl\nrdma-port 1\ntls-ciphersuites x\nio-threads 4\nhz 20\nrename-command SPOP x\n")
	})
	eventually(t, "the start is told", func() bool { return strings.Contains(logged(), " serves ") })
	for _, want := range []string{
		" # rdma-port 1 is not implemented: nothing listens for RDMA",
		" # tls-ciphersuites \"x\" is not implemented: all of Go's TLS 1.3 cipher suites are in use; they cannot be chosen (CONFIG GET says \"\")\n",
		" * 1 directive is not implemented and has no effect: io-threads\n",
		" * 1 directive does not concern a rate limiter and has no effect: hz\n",
		" * rename-command spop x: cellserver has no command spop to rename to x\n",
	} {
		if got := logged(); strings.Count(got, want) != 1 {
			t.Errorf("no %q in %s", want, got)
		}
	}
	dialogue{
		{"CONFIG GET maxmemory tls-ciphersuites io-threads", `["maxmemory" "1073741824" "io-threads" "4" "tls-ciphersuites" ""]`},
		{"CONFIG SET maxmemory 100mb", "OK"},
		{"CONFIG SET hz 30 rdma-port 1", "-ERR CONFIG SET failed (possibly related to argument 'rdma-port') - not implemented: nothing listens for RDMA"},
		{"CONFIG GET hz", `["hz" "20"]`},
		{"CONFIG SET maxmemory 0 maxmemory-policy noeviction", "OK"},
		{"X a", "-ERR unknown command 'X', with args beginning with: 'a' "},
	}.run(t, dial(t, s))
}

// TestLogNothing: no line is written.
func TestLogNothing(t *testing.T) {
	parallel(t)
	s, logged := startLogged(t, func(c *Config) { readLines(t, c, "maxmemory 1gb\nloglevel nothing") })
	if got := logged(); got != "" {
		t.Error(got)
	}
	dialogue{{"CONFIG SET loglevel warning", "OK"}, {"SHUTDOWN ABORT x", "-ERR syntax error"}}.run(t, dial(t, s))
	s.log.Warning("now")
	if got := logged(); !strings.HasSuffix(got, " # now\n") {
		t.Error(got)
	}
}

// TestOptionsOfSignals: shutdown-on-sigterm and shutdown-on-sigint decide whether a snapshot is taken, and whether the server
// ends if it can't be.
func TestOptionsOfSignals(t *testing.T) {
	parallel(t)
	rows := []struct {
		lines    string
		signal   string
		inTheWay bool // of the snapshot
		saves    bool
		ends     bool
	}{
		{"appendonly no", "SIGTERM", false, true, true},
		{"save \"\"", "SIGTERM", false, false, true},
		{"save \"\"\nshutdown-on-sigterm save", "SIGTERM", false, true, true},
		{"save \"\"\nshutdown-on-sigterm save", "SIGINT", false, false, true},
		{"save \"\"\nshutdown-on-sigint now save", "SIGINT", false, true, true},
		{"appendonly no\nshutdown-on-sigterm nosave", "SIGTERM", false, false, true},
		{"appendonly no", "SIGTERM", true, false, false},
		{"appendonly no\nshutdown-on-sigterm force", "SIGTERM", true, false, true},
	}
	for _, row := range rows {
		s, logged := startLogged(t, func(c *Config) { readLines(t, c, row.lines) })
		dial(t, s).run("CL.THROTTLE k 15 1 3600")
		if row.inTheWay {
			if err := os.Mkdir(filepath.Join(s.config().Dir, "temp-dump.rdb"), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		s.EndFor(row.signal)
		eventually(t, "the server ends or says that it can't", func() bool {
			return s.status().End.Requested || strings.Contains(logged(), "can't exit")
		})
		ended := s.status().End.Requested
		_, err := os.Stat(filepath.Join(s.config().Dir, "dump.rdb"))
		if saved := err == nil; ended != row.ends || saved != row.saves {
			t.Errorf("%q, %s: ends %v, saves %v", row.lines, row.signal, ended, saved)
		}
		if row.inTheWay {
			_ = os.Remove(filepath.Join(s.config().Dir, "temp-dump.rdb"))
		}
	}
}

// TestSecondSignalChangesNothing: the keyspace is saved once, however often the end is asked for. A signal after an end that failed
// is another attempt.
func TestSecondSignalChangesNothing(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) {
		readLines(t, c, "save 3600 1\nappendonly no")
		c.LogFile = filepath.Join(c.Dir, "log")
	})
	client := dial(t, s)
	client.run("CL.THROTTLE k 15 1 3600")
	inTheWay := filepath.Join(s.config().Dir, "temp-dump.rdb")
	if err := os.Mkdir(inTheWay, 0o700); err != nil {
		t.Fatal(err)
	}
	s.EndFor("SIGTERM")
	client.run("PING") // its loop has done what the signal asked for
	if err := os.Remove(inTheWay); err != nil {
		t.Fatal(err)
	}
	for range 3 { // without a wait between them: the later ones come while the first saves
		s.EndFor("SIGTERM")
	}
	client.run("PING")
	s.EndFor("SIGINT")
	client.run("PING")
	log, err := os.ReadFile(s.config().LogFile)
	if saves := strings.Count(string(log), "Saving the final RDB snapshot"); err != nil || saves != 2 || strings.Contains(string(log), "SIGINT") {
		t.Errorf("%d attempts to save, want one that fails and one that does not; %v\n%s", saves, err, log)
	}
}

// TestFlushAllInACluster: the AOF names no database but 0, the only one that a cluster node loads.
func TestFlushAllInACluster(t *testing.T) {
	s := startCluster(t, 1, 0, func(c *Config) { c.AppendOnly = true })[0]
	dialogue{{"SET gone 1", "OK"}, {"FLUSHALL", "OK"}, {"SET kept 1", "OK"}}.run(t, dial(t, s))
	if got := changesInAOF(s); !slices.Equal(got, []string{"store 0 gone", "flush 0", "store 0 kept"}) {
		t.Errorf("the AOF has %q", got)
	}
	dial(t, restart(t, s)).expect("DBSIZE", "1")
}
