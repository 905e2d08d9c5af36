package compat_test

import (
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/internal/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// The passwords need escaping in a URL. They and sentinelPassword share a word that needs none, so
// a search for it finds them in any encoding.
const (
	secretWord    = "secret"
	storePassword = "the:right/secret@100%"
	wrongPassword = "a:wrong/secret@100%"
	appPassword   = "the:apps/secret@100%"
)

const appUser = "app"

func passwordArguments() []string {
	return []string{"--requirepass", storePassword, "--masterauth", storePassword}
}

func storeURL(scheme, user, password, address string) string {
	return (&url.URL{Scheme: scheme, User: url.UserPassword(user, password), Host: address}).String()
}

// useEveryFeature has a new Limiter send every kind of command that it knows, to every master.
func useEveryFeature(t *testing.T, config limiter.Config) {
	t.Helper()
	l := openLimiter(t, config)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for master := range clusterMasters {
		id := identityOn(master)
		bucket, window := longLimit(limiter.GCRA, "bucket", id, 3), longLimit(limiter.Window, "window", id, 3)
		other := longLimit(limiter.GCRA, "other", identityOn((master+1)%clusterMasters), 10)
		split := longLimit(limiter.GCRA, "split", id, 10)
		split.Split = 4
		l.mustAllow(t, split)
		l.mustAllow(t, bucket, window)
		must(l.Settle(t.Context(), l.mustAllow(t, bucket), bucket.Name, 2))
		must(l.Settle(t.Context(), l.mustAllow(t, window), window.Name, 0))
		l.mustRefuse(t, other, bucket)
		must(l.Reset(t.Context(), bucket, split))
		must(l.Wait(t.Context(), bucket).Err)
		r := l.Reserve(t.Context(), id, other, longLimit(limiter.Window, "reserved", id, 3))
		must(errors.Join(r.Err, r.Add(2), r.Settle(), l.ChargeOnce(t.Context(), id, other, 1, "event").Err))
		fast := limiter.Limit{Name: "fast", Key: id, Count: 1, Period: 1500 * time.Millisecond}
		l.mustAllow(t, fast)
		// A refund in a window's last second first asks whether it has ended.
		second := limiter.Limit{Name: "second", Key: id, Algorithm: limiter.Window, Count: 1, Period: time.Second}
		must(l.Settle(t.Context(), l.mustAllow(t, second, bucket), second.Name, 0))
	}
	for algorithm := range algorithmNames {
		_, err := spendUntilLeased(t, l, leasedLimit(algorithm, newIdentity(), 100_000))
		must(err)
	}
	must(l.Close())
	if l.logged() != "" {
		t.Error("the Limiter has logged a failure")
	}
}

// wantNoAccess checks that a Limiter fails closed, says why, and shows no password.
func wantNoAccess(t *testing.T, config limiter.Config, cause string) {
	t.Helper()
	l := openLimiter(t, config)
	defer l.Close()
	lim := longLimit(limiter.GCRA, "api", newIdentity(), 10)
	var said string
	waitFor(t, "the Limiter reports the failure", func() bool {
		d := l.Allow(t.Context(), lim)
		if d.Source != limiter.SourceFailClosed {
			t.Fatalf("want a call that fails closed, got %s", verdictOf(d))
		}
		said += fmt.Sprintf("%+v\n", d)
		return l.logged() != ""
	})
	said += fmt.Sprintln(l.Reset(t.Context(), lim), l.logged())
	for _, report := range l.healthReports() {
		said += fmt.Sprintln(report.addr, report.err)
	}
	if !strings.Contains(said, cause) || strings.Contains(said, secretWord) {
		t.Errorf("want %q and no password in:\n%s", cause, said)
	}
}

// TestLimiterPasswords connects as the default user and as another, and with seeds that are down.
func TestLimiterPasswords(t *testing.T) {
	t.Parallel()
	onBothStores(t, func(t *testing.T, start storeStarter) {
		s := start(t, passwordArguments()...)
		address := s[0].address
		useEveryFeature(t, limiter.Config{URL: storeURL("redis", "", storePassword, address)})
		useEveryFeature(t, limiter.Config{URL: storeURL("redis", "default", storePassword, address)})
		wantNoAccess(t, limiter.Config{URL: s.url()}, "NOAUTH")
		wantNoAccess(t, limiter.Config{URL: storeURL("redis", "", wrongPassword, address)}, "WRONGPASS")
		wantNoAccess(t, limiter.Config{URL: storeURL("redis", "nobody", storePassword, address)}, "WRONGPASS")
		down := storeURL("redis", "", storePassword, testenv.Address(testenv.FreePort(t)))
		wantNoAccess(t, limiter.Config{URL: down}, "refused")
		if len(s) > 1 {
			alsoDown := testenv.Address(testenv.FreePort(t))
			useEveryFeature(t, limiter.Config{URL: down + "?addr=" + alsoDown + "&addr=" + address})
		}
	})
}

// The least ACL rules with which every feature works.
const (
	limiterRules = "~rl:* +cl.pthrottle +cl.mthrottle +cl.ptake +cl.pdebit +cl.pprobe +cl.pschedule +cl.acquire +cl.renew +cl.release +del +ping" +
		" +cl.mcheck +cl.reserve +cl.settle"

	limiterClusterRules  = limiterRules + " +cluster|slots +asking"
	limiterDatabaseRules = limiterRules + " +select"
)

// TestLimiterLeastACL: the rules suffice, and the server has nothing to refuse such a user.
func TestLimiterLeastACL(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	onBothStores(t, func(t *testing.T, start storeStarter) {
		s, rules := start(t, passwordArguments()...), limiterRules
		if len(s) > 1 {
			rules = limiterClusterRules
		}
		useEveryFeature(t, limiter.Config{URL: s.addUser(t, rules)})
		s.wantNothingRefused(t)
	})
}

func (s limiterStore) wantNothingRefused(t testing.TB) {
	t.Helper()
	for _, n := range s {
		if refusals := n.do(t, "ACL", "LOG"); refusals != "[]" {
			t.Errorf("%s has refused: %s", n.address, refusals)
		}
	}
}

// addUser gives every node a user with these rules, and returns a URL that logs in as that user.
func (s limiterStore) addUser(t testing.TB, rules string) string {
	t.Helper()
	words := []any{"ACL", "SETUSER", appUser, "reset", "on", ">" + appPassword}
	for rule := range strings.FieldsSeq(rules) {
		words = append(words, rule)
	}
	for _, n := range s {
		n.do(t, words...)
	}
	return storeURL("redis", appUser, appPassword, s[0].address)
}

// TestLimiterDatabases selects a database, over TCP and over a Unix socket.
func TestLimiterDatabases(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	socket := socketPath(t)
	n := startSingleStore(t, append(passwordArguments(), "--unixsocket", socket)...)[0]
	overTCP := limiterStore{n}.addUser(t, limiterDatabaseRules)
	overSocket := storeURL("unix", "", storePassword, "") + filepath.ToSlash(socket)
	for db, url := range map[int]string{0: overSocket, 3: overTCP + "/3", 5: overSocket + "?db=5"} {
		useEveryFeature(t, limiter.Config{URL: url})
		l, lim := openLimiter(t, limiter.Config{URL: url}), longLimit(limiter.GCRA, "api", "same", 10)
		l.mustAllow(t, lim)
		n.do(t, "CLIENT", "KILL", "TYPE", "normal") // the next connection must select it too
		l.awaitStore(t)
		l.mustAllow(t, lim)
		client := goRedis(t, n.process, func(o *redis.Options) { o.DB, o.Password = db, storePassword })
		limiterStore{{client: client}}.wantCharged(t, lim, 2)
	}
	wantNoAccess(t, limiter.Config{URL: overTCP + "/99"}, "DB index")
}

// TestLimiterMalformedURLs: New refuses them without repeating the password.
func TestLimiterMalformedURLs(t *testing.T) {
	t.Parallel()
	address := testenv.Address(testenv.FreePort(t))
	for _, url := range []string{
		"http://:secret@" + address,
		":secret@" + address,
		"redis://:secret%zz@" + address,
		"redis://:secret\n@" + address,
		"redis://127.0.0.1:secret/rest@" + address,
		"redis://127.0.0.1:secret#rest@" + address,
		"redis://:secret@" + address + "/first",
		"redis://:secret@" + address + "?password=secret",
		"redis://" + address + "?sentinel_password=secret%zz&master_set=m",
	} {
		l, err := limiter.New(limiter.Config{URL: url})
		if err == nil {
			l.Close()
		}
		if err == nil || strings.Contains(err.Error(), secretWord) {
			t.Errorf("%q: %v", url, err)
		}
	}
}
