package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// year2200 is in Unix seconds. Windows are aligned to the epoch, so one of this length ends then.
const year2200 = "7258118400"

// eightyYears is in seconds. A sliding counter with this period keeps its whole count until 2050.
const eightyYears = "2524608000"

func TestRDB(t *testing.T) {
	t.Parallel()
	eachRelease(t, "rdb", func(t *testing.T, release string) {
		dir, want := fixture(t, release, "rdb")
		c := start(t, dir, testenv.FreePort(t), "--strict-load", "yes", "--shards", "3")
		compare(t, c.databases(), want)
	})
}

func TestAOF(t *testing.T) {
	t.Parallel()
	eachRelease(t, "aof", func(t *testing.T, release string) {
		dir, want := fixture(t, release, "aof")
		args := strings.Fields("--appendonly yes --strict-load yes --aof-load-truncated no --shards 3")
		t.Run("open and append", func(t *testing.T) {
			c := start(t, dir, testenv.FreePort(t), args...)
			compare(t, c.databases(), want)
			c.do("CL.THROTTLE", "after the upgrade", "0", "1", "86400")
			want = c.databases()
		})
		compare(t, start(t, dir, testenv.FreePort(t), args...).databases(), want)
	})
}

func TestRewrittenConfig(t *testing.T) {
	t.Parallel()
	eachRelease(t, "conf", func(t *testing.T, release string) {
		dir, want := fixture(t, release, "conf")
		c := start(t, dir, testenv.FreePort(t), filepath.Join(dir, "cellserver.conf"))
		c.do("AUTH", "default password")
		c.do("RENAMED-ECHO", "hello")
		got := c.directives()
		for _, line := range c.users() {
			// Every release adds this flag, which has no effect, to a default user from a conf file.
			got = append(got, strings.Replace(line, " sanitize-payload", "", 1))
		}
		// The files do not set appendonly, so they get today's default.
		if i := slices.Index(want, `appendonly "no"`); i >= 0 {
			want[i] = `appendonly "yes"`
		}
		containsAll(t, got, want) // later versions have more directives
	})
}

func TestACLFile(t *testing.T) {
	t.Parallel()
	eachRelease(t, "acl", func(t *testing.T, release string) {
		dir, want := fixture(t, release, "acl")
		c := start(t, dir, testenv.FreePort(t), "--aclfile", "users.acl")
		compare(t, c.users(), want)
		c.do("AUTH", "app", "first")
		c.do("AUTH", "app", "second")
	})
}

// TestPermitsKeepTheirHolders: a stored permit has only a hash of its holder's ID.
func TestPermitsKeepTheirHolders(t *testing.T) {
	t.Parallel()
	dir, _ := fixture(t, "a24c71a", "rdb")
	c := start(t, dir, testenv.FreePort(t))
	for holder, want := range map[string]string{"first": "1", "released": "0", "renewed": "1", "unknown": "0"} {
		if got := c.do("CL.RELEASE", "permits:saved", holder).Text; got != want {
			t.Errorf("CL.RELEASE of %s: %s, want %s", holder, got, want)
		}
	}
}

// eachRelease runs a parallel subtest for each release that has the named fixture.
func eachRelease(t *testing.T, name string, test func(t *testing.T, release string)) {
	dirs, err := filepath.Glob(filepath.Join("testdata", "*", name))
	if len(dirs) == 0 {
		t.Fatalf("no fixture %s (%v)", name, err)
	}
	isCluster := strings.HasSuffix(name, "0") // its nodes are numbered
	for _, dir := range dirs {
		release := filepath.Base(filepath.Dir(dir))
		t.Run(release, func(t *testing.T) {
			if release != oldrelease.Last && isCluster {
				testenv.SkipUnlessAll(t) // a cluster takes seconds to start
			}
			t.Parallel()
			test(t, release)
		})
	}
}

// fixture returns a copy of a fixture and the lines of its want.txt.
func fixture(t *testing.T, release, name string) (dir string, want []string) {
	t.Helper()
	dir = t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS(filepath.Join("testdata", release, name))))
	text, err := os.ReadFile(filepath.Join(dir, "want.txt"))
	check(t, err)
	return dir, strings.Split(strings.TrimSpace(string(text)), "\n")
}

// storedFiles has the arguments that load either of a fixture's two copies, by the file that is removed for that.
var storedFiles = map[string]string{"appendonlydir": "--appendonly no", "dump.rdb": "--appendonly yes"}

// startFrom opens a fixture without one of its two copies.
func startFrom(t *testing.T, dir, unused, args string) *client {
	t.Helper()
	check(t, os.RemoveAll(filepath.Join(dir, unused)))
	return start(t, dir, testenv.FreePort(t), strings.Fields(storedFiles[unused]+" --strict-load yes --shards 3 "+args)...)
}

func containsAll(t *testing.T, got, want []string) {
	t.Helper()
	for _, line := range want {
		if !slices.Contains(got, line) {
			t.Errorf("missing: %s", line)
		}
	}
}

func compare(t *testing.T, got, want []string) {
	t.Helper()
	containsAll(t, got, want)
	for _, line := range got {
		if !slices.Contains(want, line) {
			t.Errorf("unexpected: %s", line)
		}
	}
}

// databases describes every key of every database.
func (c *client) databases() (lines []string) {
	for db := range 16 {
		lines = append(lines, c.keys(db)...)
	}
	return lines
}

func (c *client) keys(db int) (lines []string) {
	c.do("SELECT", strconv.Itoa(db))
	for _, element := range c.do("KEYS", "*").Elements {
		key := element.Text
		value := c.do("GET", key).Text
		if _, err := strconv.ParseInt(value, 10, 64); err != nil {
			value = strconv.QuoteToASCII(value)
		}
		line := fmt.Sprintf("db %d %q = %s, expires %s", db, key, value, c.do("PEXPIRETIME", key).Text)
		switch { // the same value must also mean the same count
		case strings.HasPrefix(key, "window"):
			line += ", remaining " + c.do("CL.PROBE", key, "WINDOW", "100", year2200, "0").Elements[2].Text
		case strings.HasPrefix(key, "sliding"):
			line += ", remaining " + c.do("CL.PROBE", key, "SLIDING", "100", eightyYears, "0").Elements[2].Text
		case strings.HasPrefix(key, "log"):
			line += ", remaining " + c.do("CL.PROBE", key, "LOG", "100", eightyYears, "0").Elements[2].Text
		case strings.HasPrefix(key, "permits"):
			line += ", remaining " + c.do("CL.INSPECT", key, "PERMITS", "100").Elements[1].Text
		}
		lines = append(lines, line)
	}
	return lines
}

// directives describes every directive, except those that start overrides.
func (c *client) directives() (lines []string) {
	for pair := range slices.Chunk(c.do("CONFIG", "GET", "*").Elements, 2) {
		if name := pair[0].Text; name != "dir" && name != "port" && name != "logfile" {
			lines = append(lines, fmt.Sprintf("%s %q", name, pair[1].Text))
		}
	}
	return lines
}

// users describes every user's rules, and what they allow.
func (c *client) users() (lines []string) {
	commands := []string{
		"CL.THROTTLE app:1 1 1 1", "CL.THROTTLE other 1 1 1", "GET read:1", "DEL read:1",
		"DEL write:1", "PUBLISH news:1 x", "PUBLISH other x", "CONFIG GET port", "FLUSHALL",
	}
	for _, rules := range c.do("ACL", "LIST").Elements {
		lines = append(lines, rules.Text)
		user := strings.Fields(rules.Text)[1]
		for _, command := range commands {
			allowed := c.do(strings.Fields("ACL DRYRUN "+user+" "+command)...).Text == "OK"
			lines = append(lines, fmt.Sprintf("user %s may %s: %t", user, command, allowed))
		}
	}
	return lines
}
