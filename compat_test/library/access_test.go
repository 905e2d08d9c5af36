package library_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// TestLimiterPasswords connects as the default user and as another, and with seeds that are down.
func TestLimiterPasswords(t *testing.T) {
	t.Parallel()
	harness.OnBothStores(t, func(t *testing.T, start harness.StoreStarter) {
		s := start(t, harness.PasswordArguments()...)
		address := s[0].Address
		harness.UseEveryFeature(t, limiter.Config{URL: harness.StoreURL("redis", "", harness.StorePassword, address)})
		harness.UseEveryFeature(t, limiter.Config{URL: harness.StoreURL("redis", "default", harness.StorePassword, address)})
		harness.WantNoAccess(t, limiter.Config{URL: s.URL()}, "NOAUTH")
		harness.WantNoAccess(t, limiter.Config{URL: harness.StoreURL("redis", "", harness.WrongPassword, address)}, "WRONGPASS")
		harness.WantNoAccess(t, limiter.Config{URL: harness.StoreURL("redis", "nobody", harness.StorePassword, address)}, "WRONGPASS")
		down := harness.StoreURL("redis", "", harness.StorePassword, testenv.Address(testenv.FreePort(t)))
		harness.WantNoAccess(t, limiter.Config{URL: down}, "refused")
		if len(s) > 1 {
			alsoDown := testenv.Address(testenv.FreePort(t))
			harness.UseEveryFeature(t, limiter.Config{URL: down + "?addr=" + alsoDown + "&addr=" + address})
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
	harness.OnBothStores(t, func(t *testing.T, start harness.StoreStarter) {
		s, rules := start(t, harness.PasswordArguments()...), limiterRules
		if len(s) > 1 {
			rules = limiterClusterRules
		}
		harness.UseEveryFeature(t, limiter.Config{URL: s.AddUser(t, rules)})
		s.WantNothingRefused(t)
	})
}

// TestLimiterDatabases selects a database, over TCP and over a Unix socket.
func TestLimiterDatabases(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	socket := testenv.SocketPath(t)
	n := harness.StartSingleStore(t, append(harness.PasswordArguments(), "--unixsocket", socket)...)[0]
	overTCP := harness.Store{n}.AddUser(t, limiterDatabaseRules)
	overSocket := harness.StoreURL("unix", "", harness.StorePassword, "") + filepath.ToSlash(socket)
	for db, url := range map[int]string{0: overSocket, 3: overTCP + "/3", 5: overSocket + "?db=5"} {
		harness.UseEveryFeature(t, limiter.Config{URL: url})
		l, lim := harness.OpenLimiter(t, limiter.Config{URL: url}), harness.LongLimit(limiter.GCRA, "api", "same", 10)
		l.MustAllow(t, lim)
		n.Do(t, "CLIENT", "KILL", "TYPE", "normal") // the next connection must select it too
		l.AwaitStore(t)
		l.MustAllow(t, lim)
		client := harness.GoRedis(t, n.Process, func(o *redis.Options) { o.DB, o.Password = db, harness.StorePassword })
		harness.Store{{Client: client}}.WantCharged(t, lim, 2)
	}
	harness.WantNoAccess(t, limiter.Config{URL: overTCP + "/99"}, "DB index")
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
		if err == nil || strings.Contains(err.Error(), harness.SecretWord) {
			t.Errorf("%q: %v", url, err)
		}
	}
}
