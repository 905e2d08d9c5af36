package aclcmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/resp"
)

func TestLoadUsers(t *testing.T) {
	const inFile, open = "aclfile users.acl", "The default user needs no password"
	for _, row := range []struct{ lines, file, want, warning string }{ // want is part of the users or the error
		{"user alice on", "", "user alice on resetchannels -@all", open},
		{"user alice on\nacl-pubsub-default allchannels", "", "user alice on &* -@all", open},
		{"user default on nopass ~* &* +@all", "", "user default on nopass", ""}, // as CONFIG REWRITE writes it
		{"user default on nopass ~* &* +@all\nuser alice on", "", "user default on nopass", open},
		{"requirepass p", "", "user default on #148de9c5", ""},
		{"requirepass p\nuser default on nopass", "", " #148de9c5", ""},
		{"requirepass p\nuser default off", "", "user default off", "Nobody can log in with requirepass"},
		{inFile + "\nrequirepass p", "user default on #" + acl.Hash("q"), "on #" + acl.Hash("q") + " reset", "requirepass has no effect"},
		{"user alice bogus", "", "line 1: ", ""},
		{inFile + "\nuser alice on", "", "have them in one place", ""},
		{inFile, "user alice bogus\n", "cannot start because of ACL errors: ", ""},
		{inFile, "# \u200b >p\t\nuser alice on\nuser default off\n", "user alice on ", ""},
		{inFile, "", "user default on nopass", open},
		{inFile, "user alice on >p\n", "user default on nopass", open},
		{inFile, "user default on nopass ~* +@all -debug\n", "user default on nopass", open},
		{inFile, "user default on nopass +ping\n", "user default on nopass", ""},
		{inFile, "user default on >p ~* +@all\n", "user default on #", ""},
		{"", "", "user default on nopass", ""},
		{inFile, "\nuser alice on >p\t~*\n", "user alice on ", "users.acl:2 has a tab after a password"},
		{inFile, "user alice on >p\u200b\n", "user alice on ", "which may have become part of a name, password or pattern"},
		{inFile, "user default off\nuser alice on >\"p\"\n", "user alice on ", "users.acl:2 has a password that begins and ends with quotes"},
		{inFile, "user default off\n# >'p'\nuser alice on >it's ~'k'\n", "user alice on ", ""},
		{inFile, "\xff\xfe" + strings.Join(strings.Split("user default >'p'\n", ""), "\x00") + "\x00", "user default ", "users.acl:1 has a password that"},
	} {
		f := newFixture(t, unittest.Config(t, row.lines))
		write(t, f.Config.Path("users.acl"), row.file)
		err := f.Users.LoadUsers(f.Config)
		got, logged := fmt.Sprint(err), f.logged()
		if err == nil {
			got = fmt.Sprint(f.Users.Store.List())
		}
		if !strings.Contains(got, row.want) || !strings.Contains(logged, row.warning) || row.warning == "" && logged != "" {
			t.Errorf("%q: %s, logged %q", row, got, logged)
		}
	}
}

func TestUserLinesLeaveOutIncludedUsers(t *testing.T) {
	const others = `user default on nopass ~* &* +@all`
	for change, want := range map[string]string{
		"SETUSER alice off":   "user alice off resetchannels -@all\n" + others,
		`SETUSER alice ~it's`: `user alice on "~it's" resetchannels -@all` + "\n" + others,
		"SETUSER bob off":     "user bob has changed, and is defined in ",
		"DELUSER bob":         "user bob has changed, and is defined in ",
	} {
		c := unittest.Config(t)
		main, included := c.Path("redis.conf"), c.Path("included.conf")
		write(t, included, "user bob on +get\n")
		write(t, main, "user alice on\ninclude "+resp.Quote(included)+"\n")
		if err := c.Load([]string{main}, nil); err != nil {
			t.Fatal(err)
		}
		f := newFixture(t, c)
		if err := f.Users.LoadUsers(c); err != nil {
			t.Fatal(err)
		}
		f.reply(t, change)
		_, lines, err := f.Users.ForRewrite(c, func(string, string) bool { return false })
		if got := strings.Join(lines, "\n"); got != want && (err == nil || !strings.HasPrefix(err.Error(), want)) {
			t.Errorf("after %s: %v\n got %s\nwant %s", change, err, got, want)
		}
	}
}
