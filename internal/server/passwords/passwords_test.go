package passwords

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/unittest"
)

type files = map[string]string

// A fixture has the users default, node and open, who has the rule nopass.
type fixture struct {
	*Dir
	t      *testing.T
	config *config.Config
	logged func() string
}

func load(t *testing.T, content files) (*fixture, error) {
	log, logged := unittest.Log(t)
	f := &fixture{t: t, config: unittest.Config(t, "masteruser node"), logged: logged}
	f.config.PasswordDir = t.TempDir()
	f.write(content)
	users := acl.NewStore(acl.NewCatalogue(nil))
	var err error
	f.Dir, err = Load(f.config, users, log, func(c *config.Config) error {
		users.SetDefaultPassword(c.RequirePass)
		_, err := users.Define([]acl.Definition{{Name: "open", Words: []string{"on", "nopass"}}, {Name: "node", Words: []string{"on"}}})
		return err
	})
	return f, err
}

func (f *fixture) write(content files) {
	for name, password := range content {
		if err := os.WriteFile(filepath.Join(f.config.PasswordDir, name), []byte(password), 0o600); err != nil {
			f.t.Fatal(err)
		}
	}
}

// accepted returns those of the passwords a to d with which a user can log in.
func (f *fixture) accepted(user string) (passwords string) {
	for _, password := range []byte("abcd") {
		if _, err := f.users.Authenticate(user, []byte{password}); err == nil {
			passwords += string(password)
		}
	}
	return passwords
}

func TestStart(t *testing.T) {
	f, err := load(t, files{"default": "a", "default-previous": "b", "node": "d", "node-previous": "c", "open": "a", "..data": ""})
	if err != nil {
		t.Fatal(err)
	}
	for user, want := range map[string]string{"default": "ab", "node": "cd", "open": "a"} {
		if got := f.accepted(user); got != want {
			t.Errorf("%s logs in with %q, want %q", user, got, want)
		}
	}
	if f.config.MasterAuth != "c" {
		t.Errorf("masterauth is %q", f.config.MasterAuth)
	}
}

func TestFaultsAtTheStart(t *testing.T) {
	for want, content := range map[string]files{
		"there is no password":          {},
		`"default" is empty`:            {"default": "", "node": "a"},
		`"defualt" is not named after`:  {"defualt": "a"},
		"at most 4096 bytes":            {"node": strings.Repeat("x", maxBytes+1)},
		"<nil>":                         {"node": strings.Repeat("x", maxBytes), "node-previous": ""},
		`"node" has a space at one end`: {"node": "a \r\n"},
		`"node" has only a line end`:    {"node": "\n"},
		`is all of the file "node"`:     {"node": "a\n"},
	} {
		if f, err := load(t, content); !strings.Contains(fmt.Sprint(err, f.logged()), want) {
			t.Errorf("%v and %q, want %q", err, f.logged(), want)
		}
	}
}

func TestRotation(t *testing.T) {
	f, err := load(t, files{"node": "a"})
	if err != nil {
		t.Fatal(err)
	}
	now, login := time.Unix(1e9, 0), f.config.MasterAuth
	for i, step := range []struct {
		after           time.Duration
		change          files
		accepted, login string
	}{
		{0, files{"node": "b", "node-previous": "a"}, "ab", "a"},
		{time.Hour, nil, "ab", "a"},
		{0, files{"node": "c", "node-previous": "b"}, "abc", "b"},
		{time.Hour, files{"node-previous": ""}, "bc", "c"},
		{0, files{"node": "d"}, "bcd", "c"},
		{loginDelay - 1, nil, "bcd", "c"},
		{1, nil, "d", "d"},
	} {
		f.write(step.change)
		now = now.Add(step.after)
		set := func(password string) error { login = password; return nil }
		err := errors.Join(f.reload(now, set), f.reload(now, set))
		if got := f.accepted("node"); err != nil || got != step.accepted || login != step.login {
			t.Fatalf("step %d: accepts %q and logs in with %q: %v", i, got, login, err)
		}
	}
}

// A faulty file is logged once, opens nothing, and does not hold up the other files.
func TestFaultWhileRunning(t *testing.T) {
	f, err := load(t, files{"default": "a", "node": "a"})
	if err != nil {
		t.Fatal(err)
	}
	f.write(files{"default": "", "node": "b"})
	synctest.Test(t, func(*testing.T) {
		stop := make(chan struct{})
		time.AfterFunc(time.Minute, func() { close(stop) })
		f.Watch(stop, nil)
	})
	if f.accepted("default") != "a" || f.accepted("node") != "ab" || strings.Count(f.logged(), "is empty") != 1 {
		t.Errorf("default: %q, node: %q, log: %s", f.accepted("default"), f.accepted("node"), f.logged())
	}
}

func TestHalfWrittenPassword(t *testing.T) {
	f, err := load(t, files{"default": "a"})
	if err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct{ content, accepted string }{
		{"a, but longer", "a"},
		{"b", "a"}, {"b and the rest", "a"},
		{"c", "a"}, {"c", "ac"}, {"c from a slow writer", "a"}, {"c from a slow writer", "a"},
	} {
		f.write(files{"default": step.content})
		if err := f.reload(time.Unix(1e9, 0), nil); err != nil || f.accepted("default") != step.accepted {
			t.Fatalf("step %d: accepts %q: %v", i, f.accepted("default"), err)
		}
	}
	if _, err := f.users.Authenticate("default", []byte("c from a slow writer")); err != nil {
		t.Error(err)
	}
}

func TestQuotedPasswordGetsAWarning(t *testing.T) {
	f, err := load(t, files{"default": "\"hunter2\"\n", "node": "a"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.users.Authenticate("default", []byte(`"hunter2"`)); err != nil {
		t.Errorf("a login with the quotes: %v", err)
	}
	if got := f.logged(); !strings.Contains(got, `"default" begins and ends with quotes`) || strings.Contains(got, "hunter2") || strings.Contains(got, `"node"`) {
		t.Errorf("the log is %q, want a warning about the file default that has no password in it", got)
	}
}

func TestPasswordAsTyped(t *testing.T) {
	for content, want := range map[string]string{
		"a\n": "a", "a\r\n": "a", "\ufeffa": "a", "\xff\xfea\x00\r\x00\n\x00": "a", "\n": "", "a\nb\n": "",
	} {
		f, err := load(t, files{"default": content, "node": content})
		if err != nil {
			t.Fatal(err)
		}
		for _, user := range []string{"default", "node"} {
			_, whole := f.users.Authenticate(user, []byte(content))
			_, empty := f.users.Authenticate(user, nil)
			if got := f.accepted(user); got != want || whole != nil || empty == nil {
				t.Errorf("%q: %s logs in with %q; with the whole file: %v; with nothing: %v", content, user, got, whole, empty)
			}
		}
		if f.config.MasterAuth != content {
			t.Errorf("%q: masterauth is %q", content, f.config.MasterAuth)
		}
	}
}

func TestHalfWrittenPasswordAsTyped(t *testing.T) {
	f, err := load(t, files{"default": "a"})
	if err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct{ content, accepted string }{
		{"a\n", "a"}, {"a\n", "a"}, {"a\nmore", "a"},
		{"\ufeffb", "a"}, {"\ufeffb", "ab"}, {"\ufeffb and the rest", "a"},
		{"c", "a"}, {"c", "ac"}, {"c\n", "ac"}, {"c\n", "ac"},
	} {
		f.write(files{"default": step.content})
		if err := f.reload(time.Unix(1e9, 0), nil); err != nil || f.accepted("default") != step.accepted {
			t.Fatalf("step %d: accepts %q: %v", i, f.accepted("default"), err)
		}
	}
}

func TestRetiredPasswords(t *testing.T) {
	f, err := load(t, files{"default": "a", "default-previous": "b"})
	if err != nil {
		t.Fatal(err)
	}
	f.write(files{"default": "c", "default-previous": "a"})
	if err := f.reload(time.Now(), nil); err != nil || !slices.Equal(f.Retired(), []string{"default " + acl.Hash("b")}) {
		t.Error(f.Retired(), err)
	}
}

func TestPasswordInNoFileExpires(t *testing.T) {
	type change func(f *fixture) error
	write := func(content files) change { return func(f *fixture) error { f.write(content); return nil } }
	remove := func(f *fixture) error { return os.Remove(filepath.Join(f.path, "node")) }
	for name, row := range map[string]struct {
		change    change
		inCluster bool
		lasts     time.Duration
		then      string
	}{
		"replaced":             {write(files{"node": "b"}), false, gracePeriod, "b"},
		"replaced on a node":   {write(files{"node": "b"}), true, loginDelay + gracePeriod, "b"},
		"emptied":              {write(files{"node": ""}), false, gracePeriod, ""},
		"removed":              {remove, false, gracePeriod, ""},
		"moved to previous":    {write(files{"node": "b", "node-previous": "a\n"}), false, time.Hour, "ab"},
		"spelt otherwise":      {write(files{"node": "a"}), false, time.Hour, "a"},
		"unreadable":           {write(files{"node": strings.Repeat("x", maxBytes+1)}), false, time.Hour, "a"},
		"unreadable directory": {func(f *fixture) error { return os.RemoveAll(f.path) }, false, time.Hour, "a"},
	} {
		f, err := load(t, files{"default": "c", "node": "a\n"})
		if err = errors.Join(err, row.change(f)); err != nil {
			t.Fatal(err)
		}
		f.inCluster = row.inCluster
		acceptedAfter := func(wait time.Duration) string {
			_ = f.reload(time.Unix(1e9, 0).Add(wait), func(string) error { return nil }) // some rows are faults
			return f.accepted("node")
		}
		acceptedAfter(0)
		if got := acceptedAfter(row.lasts - 1); !strings.Contains(got, "a") {
			t.Errorf("%s: just before %v, node logs in with %q, want the old password too", name, row.lasts, got)
		}
		if got := acceptedAfter(row.lasts); got != row.then || f.accepted("default") != "c" {
			t.Errorf("%s: after %v, node logs in with %q, want %q; default with %q", name, row.lasts, got, row.then, f.accepted("default"))
		}
	}
}

// To undo a change ends the grace period, or brings the password back after it.
func TestPasswordComesBack(t *testing.T) {
	f, err := load(t, files{"default": "a"})
	if err != nil {
		t.Fatal(err)
	}
	now := time.Unix(1e9, 0)
	for i, step := range []struct{ content, accepted string }{
		{"b", "ab"}, {"a", "ab"}, {"c", "abc"}, {"c", "ac"}, {"c", "c"}, {"a", "ac"},
	} {
		f.write(files{"default": step.content})
		now = now.Add(gracePeriod / 2)
		if err := errors.Join(f.reload(now, nil), f.reload(now, nil)); err != nil || f.accepted("default") != step.accepted {
			t.Fatalf("step %d: accepts %q, want %q: %v", i, f.accepted("default"), step.accepted, err)
		}
	}
}
