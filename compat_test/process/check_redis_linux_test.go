package process_test

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const checkPassword = "hunter2"

// A checkedRedis is a real Redis for cellserver check. It has no redis-cell, so INCR is its limiter.
type checkedRedis struct {
	*realredis.Server
	t               *testing.T
	client          *redis.Client
	url, host, port string
}

func startCheckedRedis(t *testing.T, options ...string) *checkedRedis {
	r := &checkedRedis{t: t, Server: realredis.Start(t, append(options, "--repl-diskless-sync-delay", "0")...)}
	r.url = "redis://" + r.Address
	r.host, r.port, _ = net.SplitHostPort(r.Address)
	r.client = redis.NewClient(&redis.Options{Addr: r.Address, ReadTimeout: harness.Patience, PoolSize: 1})
	t.Cleanup(func() { r.client.Close() })
	return r
}

func (r *checkedRedis) do(words ...any) {
	r.t.Helper()
	if err := r.client.Do(r.t.Context(), words...).Err(); err != nil && err != redis.Nil {
		r.t.Fatal(words[0], ": ", err)
	}
}

func (r *checkedRedis) info() string { return r.client.Info(r.t.Context(), "all").Val() }

// AddUser creates a user with the permissions that the doc.go of package redischeck lists, and returns its URL.
func (r *checkedRedis) addUser() string {
	r.do("ACL", "SETUSER", "check", "on", ">"+checkPassword,
		"%R~*", "+info", "+ping", "+select", "+scan", "+type", "+strlen", "+config|get", "+acl|list", "+cluster|nodes")
	return "redis://check:" + checkPassword + "@" + r.Address
}

func wantCheckAnswer(t *testing.T, answer, text string, arguments ...string) {
	t.Helper()
	code, out, stderr := harness.ExitCode(t, append([]string{"check"}, arguments...)...)
	wantCode := 1
	if answer == "Yes" {
		wantCode = 0
	}
	if code != wantCode || !strings.Contains(out, "\n"+answer+": ") || !strings.Contains(out, text) ||
		stderr != "" || strings.Contains(out, checkPassword) || strings.Count(out, "\n") > 10 {
		t.Errorf("want %s and %q, got exit code %d:\n%s%s", answer, text, code, out, stderr)
	}
}

// TestCheckRedis: what a Redis has been used for decides the answer, which a second run repeats.
func TestCheckRedis(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	x := func(n int) string { return strings.Repeat("x", n) }
	reset, use := []any{"CONFIG", "RESETSTAT"}, []any{"INCR", "n"}
	for _, row := range []struct {
		name, options string
		commands      [][]any
		answer, text  string
	}{
		{"idle", "", nil, "Unknown", "any call of a rate limiter"},
		{"stock", "", [][]any{use}, "Yes", "stop-writes-on-bgsave-error"},
		{"reset", "", [][]any{use, reset}, "Unknown", "since CONFIG RESETSTAT"},
		{"used after a reset", "", [][]any{reset, use}, "Yes", "reset at an unknown time"},
		{"script", "", [][]any{use, {"EVAL", "return redis.call('ZCARD', 'z')", 0}}, "No", "ZCARD (1 call)"},
		{"failed", "", [][]any{use, {"EVAL", "redis.pcall('ZCARD', 'n')", 0}}, "No", "ZCARD (1 call)"},
		{"rejected", "", [][]any{use, {"EVAL", "redis.pcall('ZCARD')", 0}}, "Yes", "ZCARD, of which"},
		{"tools", "", [][]any{use, {"FUNCTION", "LIST"}, {"LATENCY", "LATEST"}}, "Yes", "lacks FUNCTION LIST,"},
		{"function", "", [][]any{{"FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() end)"}, reset, use}, "No", "1 function"},
		{"old data", "", [][]any{{"SELECT", 15}, {"HSET", "a\x1b[2J\n\xff", 1, 1}, reset, use}, "No", `1 of type hash ("a\x1b[2J\n\xff")`},
		{"largest", "", [][]any{{"SET", x(65535), x(16384)}, {"SET", "", ""}}, "Yes", "read 2 of 2"},
		{"long name", "", [][]any{{"SET", x(65536), 1}}, "No", `name over 65535 bytes ("` + x(40) + `...")`},
		{"long string", "", [][]any{{"SET", "s", x(16385)}}, "No", "string over 16384"},
		{"refused setting", "--databases 17", [][]any{use}, "No", "at most 16 databases"},
		{"high database", "--databases 17", [][]any{{"SELECT", 16}, use}, "No", "keys in database 16"},
		{"no INFO", "--rename-command INFO x", [][]any{use}, "Unknown", "INFO: "},
		{"no CONFIG", "--rename-command CONFIG x", [][]any{use}, "Yes", "Check by hand: the settings"},
		{"no ACL", "--rename-command ACL x", [][]any{use}, "Yes", "Check by hand: the ACL users"},
		{"categories", "", [][]any{use, {"ACL", "SETUSER", "app", "+@read", "+@write", "-@dangerous"}}, "Yes", "can grow past"},
		{"a limiter with hashes", "", [][]any{{"HSET", "rate", "tokens", 1}}, "No", "may itself need"},
		{"no SCAN", "--rename-command SCAN x", [][]any{use}, "Unknown", "read 0 of 1"},
		{"renamed", "--rename-command ZCARD x", [][]any{use, {"x", "z"}}, "No", "ZCARD"},
		{"password", "", [][]any{use, {"CONFIG", "SET", "requirepass", checkPassword}}, "Unknown", "REDISCLI_AUTH"},
	} {
		t.Run(row.name, func(t *testing.T) {
			r := startCheckedRedis(t, strings.Fields(row.options)...)
			for _, words := range row.commands {
				r.do(words...)
			}
			for range 2 {
				wantCheckAnswer(t, row.answer, row.text, r.url)
			}
		})
	}
	t.Run("a rare type", func(t *testing.T) {
		r := startCheckedRedis(t)
		r.do("XADD", "rare", "*", 1, 1)
		r.do(reset...)
		r.do("EVAL", "for i = 1, 5000 do redis.call('SETEX', i, 9999, 1) end", 0)
		if code, out, _ := harness.ExitCode(t, "check", r.url, "--sample", "1"); code != 1 || !strings.Contains(out, "read 1 of 5001") {
			t.Error(code, out)
		}
		wantCheckAnswer(t, "No", `stream ("rare")`, "--sample=all", r.url)
		r.do("DEL", "rare")
		wantCheckAnswer(t, "Yes", "read 700 of 5000", r.url, "--sample", "700")
	})
}

// TestCheckRedisOnlyReads: even with all rights, the check sends only the commands of the manual's
// user. A user who cannot see all commands and keys gets no yes.
func TestCheckRedisOnlyReads(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	r := startCheckedRedis(t)
	r.do("SELECT", 3)
	r.do("CONFIG", "RESETSTAT")
	r.do("INCR", "n")
	before := r.info()
	wantCheckAnswer(t, "Yes", "in database 3", r.url)
	var changed []string
	for _, match := range regexp.MustCompile(`cmdstat_(.*?):.*\n|rdb_(changes).*\n`).FindAllStringSubmatch(r.info(), -1) {
		if !strings.Contains(before, match[0]) {
			changed = append(changed, match[1]+match[2])
		}
	}
	slices.Sort(changed)
	changed = slices.DeleteFunc(changed, func(name string) bool { return name == "ping" }) // rueidis, when it closes
	if got := strings.Join(changed, " "); got != "acl|list config|get hello info scan select strlen type" {
		t.Error("the statistics have changed for", got)
	}
	url := r.addUser()
	wantCheckAnswer(t, "Yes", "read 1 of 1", url)
	if denied, err := r.client.Do(t.Context(), "ACL", "LOG").Slice(); len(denied) > 0 || err != nil {
		t.Error(denied, err)
	}
	for rule, answer := range map[string]string{
		"-info": "Unknown", "-select": "Unknown", "-scan": "Unknown", "-type": "Unknown", "-strlen": "Unknown", "resetkeys": "Unknown",
		"-config": "Yes", "-acl": "Yes",
	} {
		r.do("ACL", "SETUSER", "check", rule)
		wantCheckAnswer(t, answer, "NOPERM", url)
		r.do("ACL", "DELUSER", "check")
		r.addUser()
	}
	wantCheckAnswer(t, "Unknown", "WRONGPASS", strings.Replace(url, "@", "x@", 1))
}

// TestCheckRedisReplicas: every way to reach a master or its replica leads to both.
func TestCheckRedisReplicas(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	socket := testenv.SocketPath(t)
	master := startCheckedRedis(t, "--unixsocket", socket)
	replica := startCheckedRedis(t, "--replicaof", master.host, master.port)
	harness.WaitFor(t, "the replica is in sync", func() bool { return strings.Contains(replica.info(), "master_link_status:up") })
	sentinel := "redis://" + realredis.StartSentinel(t, "sentinel monitor m "+master.host+" "+master.port+" 2").Address
	everyWay := func(answer, text string) {
		for _, url := range []string{master.url, replica.url, "unix://" + socket, sentinel + "?master_set=m"} {
			wantCheckAnswer(t, answer, text, url)
		}
	}
	everyWay("Unknown", "any call of a rate limiter")
	master.do("INCR", "n")
	everyWay("Yes", "and 1 other server: 0 calls of CL.THROTTLE and 1 write")
	wantCheckAnswer(t, "Unknown", "add ?master_set", sentinel)
	wantCheckAnswer(t, "Unknown", "no master of that name", sentinel+"?master_set=other")
	wantCheckAnswer(t, "Unknown", replica.Address, master.addUser())
	replica.do("SCARD", "s")
	everyWay("No", "on replicas that cellserver lacks: SCARD")
	master.do("ZCARD", "z")
	everyWay("No", "ZCARD")
}

func TestCheckRedisCluster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	busPort := fmt.Sprint(testenv.FreePort(t))
	first := startCheckedRedis(t, "--cluster-enabled", "yes", "--cluster-port", fmt.Sprint(testenv.FreePort(t)))
	second := startCheckedRedis(t, "--cluster-enabled", "yes", "--cluster-port", busPort)
	first.do("CLUSTER", "ADDSLOTSRANGE", 0, 8000)
	second.do("CLUSTER", "ADDSLOTSRANGE", 8001, 16383)
	first.do("CLUSTER", "MEET", second.host, second.port, busPort)
	harness.WaitFor(t, "both nodes serve", func() bool {
		return first.client.Incr(t.Context(), "b").Err() == nil && second.client.Incr(t.Context(), "a").Err() == nil
	})
	second.do("INCR", "d")
	url := first.addUser()
	second.addUser()
	wantCheckAnswer(t, "Yes", "read 3 of 3", url)
	second.do("SADD", "{a}s", 1)
	wantCheckAnswer(t, "No", "1 of type set", url)
	if err := syscall.Kill(second.PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	<-second.Ended
	wantCheckAnswer(t, "Unknown", "the node "+second.Address, url)
}

func TestCheckRedisArguments(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	files, port := harness.MakeCertificates(t), testenv.FreePort(t)
	r := startCheckedRedis(t, "--tls-port", fmt.Sprint(port), "--tls-cert-file", files.Certificate,
		"--tls-key-file", files.Key, "--tls-auth-clients", "no")
	r.do("INCR", "n")
	wantCheckAnswer(t, "Yes", "read 1 of 1", "--url", "rediss://"+testenv.Address(port), "--cacert", files.Authority)
	wantCheckAnswer(t, "Unknown", "certificate", "rediss://"+testenv.Address(port))
	wantCheckAnswer(t, "Unknown", "a cellserver already", "redis://"+harness.Start(t).Address)

	url := r.addUser()
	command := testenv.Command(harness.Binary(t, false), "check", "redis://check@"+r.Address)
	command.Env = []string{"REDISCLI_AUTH=" + checkPassword}
	if out, err := command.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
	for _, arguments := range [][]string{
		{url, url}, {url, "dump.rdb"}, {"--fix", url}, {"--sample", url}, {url, "--sample", "0"}, {"--against", url},
		{"x" + url}, {strings.TrimPrefix(url, "redis://")}, {url + "/x"}, {"--url"},
	} {
		code, out, stderr := harness.ExitCode(t, append([]string{"check"}, arguments...)...)
		if code != 1 || out != "" || !oneLine(stderr) || strings.Contains(stderr, checkPassword) {
			t.Errorf("%q: %d, %q, %q", arguments, code, out, stderr)
		}
	}
}
