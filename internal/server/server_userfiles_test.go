package server

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// writeFiles makes a folder with files of these names and contents.
func writeFiles(t *testing.T, files map[string]string) string {
	t.Helper()
	folder := t.TempDir()
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return folder
}

func startWithConf(t *testing.T, path string) *client {
	t.Helper()
	return dial(t, startServer(t, func(c *Config) {
		if err := c.Load([]string{path, "--port", strconv.Itoa(c.Port), "--dir", c.Dir}, nil); err != nil {
			t.Fatal(err)
		}
	}))
}

// TestRewriteOfUsers: the rewritten file starts a server with the same users, or stays as it is.
func TestRewriteOfUsers(t *testing.T) {
	parallel(t)
	path := filepath.Join(writeFiles(t, map[string]string{
		"main.conf":  "\ufeff# ours\ruser default on nopass +@all\ruser app on >x alldbs +get -hexpire\rinclude users.conf\r",
		"users.conf": "user joe on >y +ping\r\n",
	}), "main.conf")
	c := startWithConf(t, path)
	dialogue{{`ACL SETUSER o'neil ~a"b (&it's +get)`, "OK"}}.run(t, c)
	c.do("ACL", "SETUSER", "", "on")
	dialogue{{"CONFIG REWRITE", "OK"}, {"ACL USERS", `["" "app" "default" "joe" "o'neil"]`}}.run(t, c)
	if got, want := startWithConf(t, path).run("ACL LIST"), c.run("ACL LIST"); got != want {
		t.Errorf("\n got %s\nwant %s", got, want)
	}
	before, _ := os.ReadFile(path)
	for _, change := range []string{"ACL SETUSER joe off", "ACL DELUSER joe"} {
		c.run(change)
		got := c.run("CONFIG REWRITE")
		if after, _ := os.ReadFile(path); !strings.Contains(got, "user joe has changed") || !strings.Contains(got, "users.conf, at line 1") || string(after) != string(before) {
			t.Errorf("%s: %s\n%s", change, got, after)
		}
	}
}

// TestACLLoadOfEditedFile: a file that cannot be read changes nothing, and the log names what is suspect in one that can.
func TestACLLoadOfEditedFile(t *testing.T) {
	parallel(t)
	path := filepath.Join(writeFiles(t, map[string]string{"users.acl": "# ours\ruser default on >hunter2 +@all\r"}), "users.acl")
	s, logged := startLogged(t, func(c *Config) { c.ACLFile, c.RequirePass = path, "hunter2" })
	c := dial(t, s)
	dialogue{{"PING", "-NOAUTH Authentication required."}, {"AUTH hunter2", "OK"}}.run(t, c)
	for _, row := range []struct{ content, reply, warning string }{
		{"\xff\xfe#", "UTF-16", ""},
		{"user default\u00a0on >hunter2 +@all\n", "no-break space (U+00A0) in column 13", ""},
		{"user default on >hunter2 +@all\nuser a >hunter2\u00a0\n", "OK", ":2 has a no-break space"},
		{"user default on >hunter2 +@all\nuser a >hunter2\t+gte\n", "OK", ":2 has a tab after a password"},
		{"user default on >hunter2 +@all\nuser a >“hunter2”\n", "OK", ":2 has a password that begins and ends with quotes"},
		{"# nobody\n", "OK", ""},
		{"user default on nopass +@all\n", "OK", ""},
		{"user default on >other +@all\n", ":1: requirepass would have no effect", ""},
		{"user default on >hunter2 nopass +@all\n", ":1: the password would have no effect", ""},
	} {
		if got := dial(t, s).run("PING"); !strings.HasPrefix(got, "-NOAUTH") {
			t.Errorf("before %q: %s", row.content, got)
		}
		if err := os.WriteFile(path, []byte(row.content), 0o600); err != nil {
			t.Fatal(err)
		}
		got := c.run("ACL LOAD")
		if !strings.Contains(got, row.reply) || !strings.Contains(logged(), row.warning) || strings.Contains(got+logged(), "hunter2") {
			t.Errorf("%q: %s\n%s", row.content, got, logged())
		}
	}
}
