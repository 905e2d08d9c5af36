package settings

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

func TestStoreURL(t *testing.T) {
	for _, test := range []struct{ line, url, ignored string }{
		{"REDIS_URL=h:1 REDIS_SOCKET_TYPE=tcp", "redis://h:1", ""},
		{"REDIS_URL=[::1]:1", "redis://[::1]:1", ""},
		{"REDIS_URL=/run/s.sock REDIS_AUTH=p", "unix://:p@/run/s.sock", ""},
		{"REDIS_URL=unix:///s?db=1 REDIS_SOCKET_TYPE=unix", "unix:///s?db=1", ""},
		{"REDIS_URL=h:1 REDIS_AUTH=u:p:@/#", "redis://u:p%3A%40%2F%23@h:1", ""},
		{"REDIS_URL=redis://u:p@h:1/2", "redis://u:p@h:1/2", ""},
		{"REDIS_URL=redis://u:old@h:1 REDIS_AUTH=new", "redis://u:new@h:1", ""},
		{"REDIS_URL=redis://h:1?username=u&password=p&db=2", "redis://u:p@h:1?db=2", ""},
		{"REDIS_URL=a:1,b:2,redis://c:3 REDIS_TYPE=CLUSTER REDIS_SOCKET_TYPE=unix", "redis://a:1?addr=b%3A2&addr=c%3A3", ""},
		{
			"REDIS_URL=m,a:1,b:2 REDIS_TYPE=sentinel REDIS_AUTH=p REDIS_SENTINEL_AUTH=su:sp",
			"redis://:p@a:1?addr=b%3A2&master_set=m&sentinel_password=sp&sentinel_username=su", "",
		},
		{"REDIS_URL=m,redis://:sp@a:1 REDIS_TYPE=sentinel", "redis://a:1?master_set=m&sentinel_password=sp", ""},
		{"REDIS_URL=h:1 REDIS_SENTINEL_AUTH=sp", "redis://h:1", "REDIS_SENTINEL_AUTH"},

		{"CELLGATE_STORE=redis://a REDIS_URL=b:1 REDIS_TYPE=sentinel", "redis://a", "REDIS_URL"},
		{"CELLGATE_STORE=redis://a --store unix:///s", "unix:///s", ""},
		{"CELLGATE_STORE= --store redis://a", "redis://a", ""},
		{"CELLGATE_STORE=redis://a REDIS_URL= STATSD_HOST=", "redis://a", ""},
		{"REDIS_AUTH=p --store redis://u@h", "redis://u:p@h", ""},
		{"REDIS_AUTH=other --store redis://:p@h", "redis://:p@h", "REDIS_AUTH"},
		{"REDIS_SENTINEL_AUTH=sp --store redis://h?master_set=m", "redis://h?master_set=m&sentinel_password=sp", ""},
		{"REDIS_HEALTH_CHECK_ACTIVE_CONNECTION=true", "", "REDIS_HEALTH_CHECK_ACTIVE_CONNECTION"},
	} {
		s := mustLoad(t, test.line)
		if ignored := strings.Join(ignoredNames(s), " "); s.Store.URL != test.url || ignored != test.ignored || s.Store.TLS != nil {
			t.Errorf("%s: got %+v ignoring %q, want %s ignoring %q", test.line, s.Store, ignored, test.url, test.ignored)
		}
	}
}

func TestLimiterTakesTheSettings(t *testing.T) {
	address := testenv.Address(testenv.FreePort(t))
	for _, line := range []string{
		"--store-timeout 10us --local-share 0.0001 --key-prefix " + strings.Repeat("p", maxPrefixBytes),
		"REDIS_AUTH=u:%?#/@ REDIS_TLS=true REDIS_URL=" + address + " --store-timeout 1h",
		"REDIS_AUTH=p REDIS_URL=" + filepath.Join(t.TempDir(), "a?b"),
		"REDIS_TYPE=cluster REDIS_URL=" + address + "," + address,
		"REDIS_TYPE=sentinel REDIS_SENTINEL_AUTH=a&b REDIS_URL=m," + address,
	} {
		s := mustLoad(t, line).Store
		l, err := limiter.New(limiter.Config{
			URL: s.URL, TLS: s.TLS, Timeout: s.Timeout, LocalShare: s.LocalShare, Prefix: s.KeyPrefix,
			Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		l.Close()
	}
}
