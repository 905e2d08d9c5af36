package redischeck

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/storeconn"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// These tests use a mock, for what a Redis without modules cannot show. compat_test/process has the others.

const (
	password  = "hunter2"
	stockInfo = `# Server
redis_version:8.8.0
run_id:a
uptime_in_seconds:1000000
# Replication
role:master
# Modules
module:name=redis-cell,ver=1
module:name=vectorset,ver=1
# Commandstats
cmdstat_cl.throttle:calls=70,usec=1,rejected_calls=0,failed_calls=0
# Keyspace
db0:keys=1,expires=1
`
)

// replies has a mock's raw reply to each command. With an empty one, it hangs.
type replies map[string]string

func bulk(text string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text) }

func scanned(cursor string, keys ...string) string {
	return "*2\r\n" + bulk(cursor) + respclient.Encode(keys...)
}

// mock serves a stock Redis with redis-cell, with lines of INFO and replies that override its own.
func mock(t *testing.T, info string, changed replies) Options {
	all := replies{
		"HELLO": "%1\r\n+proto\r\n:3\r\n", "INFO": bulk(stockInfo + info), "SELECT": "+OK\r\n",
		"CONFIG": respclient.Encode("save", "3600 1", "stop-writes-on-bgsave-error", "yes", "requirepass", password, "dir", "/absent"),
		"ACL":    respclient.Encode("user default on nopass ~* &* +@all"),
		"SCAN":   scanned("0", "k"), "TYPE": "+string\r\n", "STRLEN": ":19\r\n", "PING": "+PONG\r\n",
	}
	maps.Copy(all, changed)
	address := testenv.ServeOnLoopback(t, func(conn net.Conn) {
		defer conn.Close()
		for in := bufio.NewReader(conn); ; {
			words, err := respclient.Read(in)
			if err != nil {
				return
			}
			_, _ = io.WriteString(conn, all[words.Elements[0].Text])
		}
	})
	target := storeconn.Target{Network: "tcp", Addrs: []string{address.String()}, Password: password}
	return Options{Target: target, Timeout: time.Minute, SampleKeys: 10}
}

func TestStockRedisWithRedisCell(t *testing.T) {
	o := mock(t, "", nil)
	want := "Redis 8.8.0 at " + o.Target.Addrs[0] + `: 70 calls of CL.THROTTLE in 11 days; read 1 of 1 key, in database 0.
Note: do not copy stop-writes-on-bgsave-error yes: with it, a full disk stops all decisions.
Check by hand: scripts' texts, commands' options, and whether a string can grow past 16384 bytes, as a limiter's list of timestamps does.
Yes: cellserver can replace this Redis, going by its commands and keys.
`
	if r := Run(o); !r.Replaceable() || r.String() != want {
		t.Error(r)
	}
}

func TestFindings(t *testing.T) {
	const large = "db0:keys=5000000,expires=5000000\n"
	const sizes = large + "# Keysizes\ndb0_distrib_strings_sizes:16=4999999"
	endless := replies{"SCAN": scanned("1", "a", "b", "c")}
	settings := func(words ...string) replies { return replies{"CONFIG": respclient.Encode(words...)} }
	unknown := func(name string) string {
		return "-ERR unknown command '" + name + "', with args beginning with: '" + password + "'\r\n"
	}
	managed := replies{"CONFIG": unknown("CONFIG"), "ACL": "-NOPERM this user has no permissions\r\n"}
	closed := fmt.Sprint(testenv.FreePort(t))
	for _, row := range []struct {
		name, info   string
		replies      replies
		answer, text string
	}{
		{"bundled modules", "module:name=search\nmodule:name=ReJSON\ncmdstat_FT._LIST:calls=3", nil, "Yes", "no loadmodule line for ReJSON, search"},
		{"a bundled module in use", "module:name=ReJSON\ncmdstat_JSON.GET:calls=3", nil, "No", "JSON.GET (3 calls)"},
		{"another module", "module:name=ldap\x1b[2J", nil, "No", `ldap\x1b[2J`},
		{"handshakes", "cmdstat_client|capa:calls=9\ncmdstat_client|tracking:calls=9", nil, "Yes", "must not cache"},
		{"a waiting worker", "total_blocking_keys:1", nil, "No", "wait for a list"},
		{"caching", "tracking_total_keys:1", nil, "No", "no invalidations"},
		{"a later subcommand", "cmdstat_client|novel:calls=1", nil, "No", "CLIENT NOVEL (1 call)"},
		{"only failed calls", "cmdstat_cl.throttle:calls=2,failed_calls=2\ncmdstat_set:calls=5", nil, "Unknown", "any call of a rate limiter"},
		{"just started", "uptime_in_seconds:86399", nil, "Yes", "less than a day"},
		{"loading", "loading:1", nil, "Unknown", "still loading"},
		{"a proxy", "", replies{"INFO": bulk("# Server\n")}, "Unknown", "no section replication"},
		{"a database in a cluster", "cluster_enabled:1\ndb1:keys=1", replies{"CLUSTER": bulk("a :1@2 myself\n")}, "No", "cluster clients only database 0"},
		{"another database", "db1:keys=1", nil, "Yes", "standalone-port"},
		{"another database, now empty", "cmdstat_select:calls=1", nil, "Yes", "standalone-port"},
		{"hashes beside CL.THROTTLE", "cmdstat_hset:calls=1", nil, "No", "calls CL.THROTTLE a second client"},
		{"managed", "", managed, "Yes", "Check by hand: the ACL users"},
		{"managed, with hashes", "cmdstat_hset:calls=1", managed, "No", "HSET"},
		{"managed, with a hidden replica", "slave0:ip=127.0.0.1,port=" + closed, managed, "Yes", "read from the replica"},
		{"managed, with a hidden master", "role:slave\nmaster_host:127.0.0.1\nmaster_port:" + closed, managed, "Unknown", "replicates with"},
		{"a replica is down", "slave0:ip=127.0.0.1,port=" + closed, nil, "Unknown", "replicates with"},
		{"no MODULE", "", replies{"INFO": bulk(strings.ReplaceAll(stockInfo, "# Modules", "")), "MODULE": unknown("MODULE")}, "Yes", "by hand: the modules"},
		{"busy", "", replies{"CONFIG": "-BUSY Redis is busy running a script\r\n"}, "Unknown", "Not seen: the settings"},
		{"rules of Redis 6", "", replies{"ACL": respclient.Encode("user a on -@all +@string +post -stralgo +host:")}, "Yes", "leave out +host: +post -stralgo."},
		{"a user of one database", "", replies{"ACL": respclient.Encode("user a on +@all $1")}, "No", "a ($1)"},
		{"millions of limits", large, endless, "Yes", "read 10 of 5000000 keys"},
		{"one never expires", "db0:keys=5000000,expires=4999999", endless, "Unknown", "--sample all"},
		{"all strings are short", sizes + ",8K=1", endless, "Yes", "read 10 of"},
		{"one may be long", sizes + ",16K=1", endless, "Unknown", "--sample all"},
		{"one is long", sizes + ",32K=1", endless, "No", "1 with a string over"},
		{"one is a hash", sizes + "\ndb0_distrib_hashes_items:2=1", endless, "No", "1 of type hash"},
		{"one is in no histogram", sizes, endless, "Unknown", "--sample all"},
		{"SCAN finds nothing", "", replies{"SCAN": scanned("1")}, "Unknown", "SCAN returned nothing"},
		{"a key expires", "", replies{"TYPE": "+none\r\n"}, "Yes", "read 1 of 1"},
		{"replies of other types", "", replies{"SCAN": ":1\r\n", "CONFIG": ":1\r\n", "ACL": ":1\r\n"}, "Unknown", "all of the keys"},
		{"a secret setting", "", settings("tls-key-file-pass", password), "No", "encrypted keys"},
		{"a later setting", "", settings("search-timeout", "1", "novel", password), "Yes", "names novel."},
		{"replicas needed", "", settings("min-replicas-to-write", "2"), "Yes", "has 2 replicas"},
		{"no eviction", "", settings("maxmemory", "9999999", "maxmemory-policy", "noeviction"), "Yes", "memory is full"},
		{"eviction", "", settings("maxmemory", "9999999", "maxmemory-policy", "allkeys-lru"), "Yes", "can evict budgets"},
		{"no settings", "", settings(), "Yes", "shows none"},
		{"an ACL rule", "", replies{"ACL": respclient.Encode("user app on #"+password+" +json.get", "user b on (~a +get) +cl.throttle")}, "No", "refuses: app (+json.get)."},
		{"AUTH is renamed", "", replies{"HELLO": unknown("HELLO"), "AUTH": unknown("AUTH")}, "Unknown", "unknown command 'AUTH'"},
		{"Redis 5", "", replies{
			"HELLO": unknown("HELLO"), "AUTH": "+OK\r\n", "ACL": unknown("ACL"),
			"INFO":   bulk(strings.NewReplacer("8.8.0", "5.0.14", "# Modules", "", "module:", "").Replace(stockInfo)),
			"MODULE": "*1\r\n*4\r\n+name\r\n+bf\r\n+ver\r\n:1\r\n",
		}, "Yes", "line for bf"},
	} {
		t.Run(row.name, func(t *testing.T) {
			r := Run(mock(t, row.info, row.replies))
			text := r.String()
			if r.Replaceable() != (row.answer == "Yes") || !strings.Contains(text, "\n"+row.answer+": ") ||
				!strings.Contains(text, row.text) || strings.Contains(text, password) {
				t.Errorf("want %s and %q:\n%s", row.answer, row.text, text)
			}
		})
	}
}

func TestServerHangs(t *testing.T) {
	for _, command := range []string{"HELLO", "INFO", "CONFIG", "ACL", "SCAN", "TYPE", "STRLEN"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			o := mock(t, "", replies{command: ""})
			o.Timeout = 200 * time.Millisecond
			if r := Run(o); r.Replaceable() || !strings.Contains(r.String(), "no answer within 200ms") {
				t.Error(r)
			}
		})
	}
}

func TestAnotherServerAtTheMastersAddress(t *testing.T) {
	host, port, _ := net.SplitHostPort(mock(t, "run_id:b\nmaster_replid:other", nil).Target.Addrs[0])
	r := Run(mock(t, "role:slave\nmaster_host:"+host+"\nmaster_port:"+port, nil))
	if r.Replaceable() || !strings.Contains(r.String(), "another server answers") {
		t.Error(r)
	}
}

// A limiter that keeps hashes would fail on cellserver, so nothing may advise to move it.
func TestLimiterWithHashes(t *testing.T) {
	const info = "cmdstat_cl.throttle:calls=0\ncmdstat_hset:calls=9\ncluster_enabled:1"
	text := Run(mock(t, info, replies{"CLUSTER": bulk("a :1@2 myself\n")})).String()
	for part, want := range map[string]bool{
		"\nNo: ": true, "may itself need": true, "cellgate": true, "libraries": true, "second client": false, "move it": false,
	} {
		if strings.Contains(text, part) != want {
			t.Errorf("%q should be there: %t\n%s", part, want, text)
		}
	}
}

func TestDragonfly(t *testing.T) {
	const info = "dragonfly_version:df-v1.34.0\nrun_id:\nmaster_replid:m\nmodule:name=ReJSON\ncmdstat_acl list:calls=1\ncmdstat_dfly:calls=4\n"
	users := replies{"ACL": respclient.Encode("user default on nopass ~* &* +@all $all")}
	master := mock(t, info, users)
	host, port, _ := net.SplitHostPort(master.Target.Addrs[0])
	replica := mock(t, info+"role:slave\nmaster_host:"+host+"\nmaster_port:"+port, users)
	for _, o := range []Options{master, replica} {
		text := Run(o).String()
		if !strings.HasPrefix(text, "Dragonfly 1.34.0 at ") || !strings.Contains(text, "Yes: cellserver can replace this Dragonfly") ||
			!strings.Contains(text, "leave out $all") || strings.Contains(text, "loadmodule") {
			t.Error(text)
		}
	}
}
