package harness

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/limiter"
)

// ShippedUsers returns the rules of each user in deploy/chart/users.acl, by name.
func ShippedUsers(t testing.TB) map[string]string {
	t.Helper()
	file, err := os.ReadFile("../../deploy/chart/users.acl")
	if err != nil {
		t.Fatal(err)
	}
	users := map[string]string{}
	for line := range strings.Lines(string(file)) {
		words := strings.SplitN(strings.TrimSpace(line), " ", 4)
		if len(words) != 4 || words[0] != "user" || words[2] != "on" {
			t.Fatalf("want user NAME on RULES, got %q", line)
		}
		users[words[1]] = words[3]
	}
	return users
}

// The passwords need escaping in a URL. They and SentinelPassword share a word that needs none, so
// a search for it finds them in any encoding.
const (
	SecretWord    = "secret"
	StorePassword = "the:right/secret@100%"
	WrongPassword = "a:wrong/secret@100%"
	AppPassword   = "the:apps/secret@100%"
)

// AppUser is the name of the ACL user that AddUser creates.
const AppUser = "app"

// PasswordArguments returns the flags that make a server require StorePassword and send it to its master.
func PasswordArguments() []string {
	return []string{"--requirepass", StorePassword, "--masterauth", StorePassword}
}

// StoreURL returns a URL in which the user and the password are escaped.
func StoreURL(scheme, user, password, address string) string {
	return (&url.URL{Scheme: scheme, User: url.UserPassword(user, password), Host: address}).String()
}

// UseEveryFeature has a new Limiter send every kind of command that it knows, to every master.
func UseEveryFeature(t *testing.T, config limiter.Config) {
	t.Helper()
	l := OpenLimiter(t, config)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for master := range ClusterMasters {
		id := IdentityOn(master)
		bucket, window := LongLimit(limiter.GCRA, "bucket", id, 3), LongLimit(limiter.Window, "window", id, 3)
		other := LongLimit(limiter.GCRA, "other", IdentityOn((master+1)%ClusterMasters), 10)
		split := LongLimit(limiter.GCRA, "split", id, 10)
		split.Split = 4
		l.MustAllow(t, split)
		l.MustAllow(t, bucket, window)
		must(l.Settle(t.Context(), l.MustAllow(t, bucket), bucket.Name, 2))
		must(l.Settle(t.Context(), l.MustAllow(t, window), window.Name, 0))
		l.MustRefuse(t, other, bucket)
		must(l.Reset(t.Context(), bucket, split))
		must(l.Wait(t.Context(), bucket).Err)
		r := l.Reserve(t.Context(), id, other, LongLimit(limiter.Window, "reserved", id, 3))
		must(errors.Join(r.Err, r.Add(2, "reserved", other.Name), r.Settle(), l.ChargeOnce(t.Context(), id, other, 1, "event").Err))
		fast := limiter.Limit{Name: "fast", Key: id, Count: 1, Period: 1500 * time.Millisecond}
		l.MustAllow(t, fast)
		// A refund in a window's last second first asks whether it has ended.
		second := limiter.Limit{Name: "second", Key: id, Algorithm: limiter.Window, Count: 1, Period: time.Second}
		must(l.Settle(t.Context(), l.MustAllow(t, second, bucket), second.Name, 0))
	}
	for algorithm := range AlgorithmNames {
		_, err := SpendUntilLeased(t, l, LeasedLimit(algorithm, NewIdentity(), 100_000))
		must(err)
	}
	must(l.Close())
	if l.Logged() != "" {
		t.Error("the Limiter has logged a failure")
	}
}

// WantNoAccess checks that a Limiter fails closed, says why, and shows no password.
func WantNoAccess(t *testing.T, config limiter.Config, cause string) {
	t.Helper()
	l := OpenLimiter(t, config)
	defer l.Close()
	lim := LongLimit(limiter.GCRA, "api", NewIdentity(), 10)
	var said string
	WaitFor(t, "the Limiter reports the failure", func() bool {
		d := l.Allow(t.Context(), lim)
		if d.Source != limiter.SourceFailClosed {
			t.Fatalf("want a call that fails closed, got %s", VerdictOf(d))
		}
		said += fmt.Sprintf("%+v\n", d)
		return l.Logged() != ""
	})
	said += fmt.Sprintln(l.Reset(t.Context(), lim), l.Logged())
	for _, report := range l.HealthReports() {
		said += fmt.Sprintln(report.Addr, report.Err)
	}
	if !strings.Contains(said, cause) || strings.Contains(said, SecretWord) {
		t.Errorf("want %q and no password in:\n%s", cause, said)
	}
}

// WantNothingRefused requires that the ACL log of every node is empty.
func (s Store) WantNothingRefused(t testing.TB) {
	t.Helper()
	for _, n := range s {
		if refusals := n.Do(t, "ACL", "LOG"); refusals != "[]" {
			t.Errorf("%s has refused: %s", n.Address, refusals)
		}
	}
}

// AddUser gives every node a user with these rules, and returns a URL that logs in as that user.
func (s Store) AddUser(t testing.TB, rules string) string {
	t.Helper()
	words := []any{"ACL", "SETUSER", AppUser, "reset", "on", ">" + AppPassword}
	for rule := range strings.FieldsSeq(rules) {
		words = append(words, rule)
	}
	for _, n := range s {
		n.Do(t, words...)
	}
	return StoreURL("redis", AppUser, AppPassword, s[0].Address)
}
