package aclcmd

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/resp"
)

// A fixture runs commands, and is their Caller.
type fixture struct {
	Call
	logged func() string
	closed []string // the calls of Caller's methods
}

func newFixture(t *testing.T, c *config.Config) *fixture {
	store := acl.NewStore(acl.NewCatalogue([]acl.Command{
		{Name: "get", Categories: []string{"read"}}, {Name: "del", Categories: []string{"write"}},
	}))
	log, logged := unittest.Log(t)
	f := &fixture{logged: logged}
	f.Call = Call{Users: &Users{Store: store, Log: log}, Config: c, Caller: f}
	return f
}

func (f *fixture) Disconnect(users []*acl.User) {
	for _, user := range users {
		f.closed = append(f.closed, "disconnect "+user.Name())
	}
}

func (f *fixture) EndSubscriptions(user *acl.User) {
	f.closed = append(f.closed, "unsubscribe "+user.Name())
}

func (f *fixture) reply(t *testing.T, line string) string {
	t.Helper()
	args := unittest.Words("ACL " + line)
	return unittest.Reply(t, func(w *resp.Writer) { Handlers["acl|"+strings.ToLower(string(args[1]))](f.Call, args, w) })
}

// expect runs a subcommand, and checks its reply and its calls of Caller. A reply that ends in "..."
// is a prefix.
func (f *fixture) expect(t *testing.T, line, want string, closed ...string) {
	t.Helper()
	f.closed = nil
	got := f.reply(t, line)
	if prefix, cut := strings.CutSuffix(want, "..."); got != want && !(cut && strings.HasPrefix(got, prefix)) {
		t.Errorf("ACL %s:\n got %s\nwant %s", line, got, want)
	}
	if fmt.Sprint(f.closed) != fmt.Sprint(closed) {
		t.Errorf("ACL %s: calls %q, want %q", line, f.closed, closed)
	}
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestOnlySuccessfulChangesCloseConnections(t *testing.T) {
	f := newFixture(t, unittest.Config(t))
	f.expect(t, "SETUSER alice on >p ~a* &c +get (~b* +del)", "OK", "unsubscribe alice")
	f.expect(t, "SETUSER alice off bogus", "-ERR Error in ACL SETUSER modifier '(word 2 after the name)': Syntax error")
	f.expect(t, "GETUSER alice", fmt.Sprintf(`["flags" ["on"] "passwords" ["%x"] "commands" "-@all +get" "keys" "~a*" "channels" "&c" `+
		`"selectors" [["commands" "-@all +del" "keys" "~b*" "channels" ""]]]`, sha256.Sum256([]byte("p"))))
	f.expect(t, "DELUSER alice default", "-ERR The 'default' user cannot be removed")
	f.expect(t, "USERS", `["alice" "default"]`)
	f.expect(t, "DELUSER bob alice", "1", "disconnect alice")
	f.expect(t, "GETUSER alice", "nil")
	f.expect(t, "LIST", `["user default on nopass ~* &* +@all"]`)
}

func TestSaveAndLoad(t *testing.T) {
	f := newFixture(t, unittest.Config(t))
	f.expect(t, "SAVE", "-"+errNoACLFile)
	f.expect(t, "LOAD", "-"+errNoACLFile)

	f.Config.ACLFile = "users.acl"
	f.reply(t, "SETUSER alice")
	f.expect(t, "SAVE", "OK")
	f.reply(t, "SETUSER bob")
	f.reply(t, "DELUSER alice")
	f.expect(t, "LOAD", "OK", "disconnect bob", "unsubscribe default")
	write(t, f.Config.Path("users.acl"), "user carol bogus\n")
	f.expect(t, "LOAD", "-ERR ...")
	f.expect(t, "USERS", `["alice" "default"]`)

	f.Config.ACLFile = "missing/users.acl"
	f.expect(t, "SAVE", "-ERR There was an error trying to save the ACLs...")
	for _, want := range []string{"The default user needs no password", "Can't save the ACLs: "} {
		if !strings.Contains(f.logged(), want) {
			t.Errorf("no %q in the log: %s", want, f.logged())
		}
	}
}

func TestCatAndGenPass(t *testing.T) {
	f := newFixture(t, unittest.Config(t))
	f.expect(t, "CAT", `["keyspace" "read" "write" ...`)
	f.expect(t, "CAT write", `["del"]`)
	f.expect(t, "CAT bogus", "-ERR Unknown category 'bogus'")
	f.expect(t, "GENPASS 0", "-"+errGenPassBits)
	f.expect(t, "GENPASS 4097", "-"+errGenPassBits)
	for _, name := range []string{"GENPASS", "LOG"} {
		f.expect(t, name+" x", "-ERR value is not an integer or out of range")
	}
	for _, name := range []string{"CAT", "GENPASS", "LOG"} {
		f.expect(t, name+" 1 2", "-"+resp.UnknownSubcommandOrArity("acl", []byte(name)))
	}
	for bits, digits := range map[string]int{"": 64, "1": 1, "4096": 1024} {
		if got := strings.Trim(f.reply(t, "GENPASS "+bits), `"`); len(got) != digits {
			t.Errorf("GENPASS %s: %s, want %d digits", bits, got, digits)
		}
	}
}

func TestLog(t *testing.T) {
	f := newFixture(t, unittest.Config(t))
	for i := range 11 {
		f.Users.Store.Log.Add(acl.LogEntry{
			Reason: acl.DeniedCommand, Object: "get", Username: fmt.Sprint("u", i), ClientInfo: "id=7", LastNanos: 10e9,
		})
	}
	for now, age := range map[int64]string{11_500_999_999: "1.5", 9e9: "0"} { // another loop's clock may be ahead
		f.NowNanos = now
		f.expect(t, "LOG 1", `[["count" 1 "reason" "command" "context" "toplevel" "object" "get" "username" "u10" `+
			`"age-seconds" "`+age+`" "client-info" "id=7"]]`)
	}
	for count, want := range map[string]int{"": 10, "99": 11, "-1": 0} {
		if got := strings.Count(f.reply(t, "LOG "+count), "username"); got != want {
			t.Errorf("LOG %s: %d entries, want %d", count, got, want)
		}
	}
	f.expect(t, "LOG reset", "OK")
	f.expect(t, "LOG", "[]")
}
