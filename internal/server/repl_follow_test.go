package server

import (
	"fmt"
	"maps"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
)

// follows makes a server a replica, and waits until the link is up.
func follows(t *testing.T, s *Server, master string) {
	t.Helper()
	host, port, _ := net.SplitHostPort(master)
	if got := dial(t, s).do("REPLICAOF", host, port); got != "OK" {
		t.Fatal("REPLICAOF: ", got)
	}
	linkIsUp(t, s)
}

func linkIsUp(t *testing.T, s *Server) {
	t.Helper()
	eventually(t, "the link is up", func() bool {
		k := s.status().link
		return k != nil && k.IsUp()
	})
}

// field returns a field of INFO.
func field(c *client, section, name string) string {
	c.t.Helper()
	text, err := strconv.Unquote(c.do("INFO", section))
	if err != nil {
		c.t.Fatal(err)
	}
	_, after, found := strings.Cut(text, "\r\n"+name+":")
	if !found {
		return ""
	}
	value, _, _ := strings.Cut(after, "\r\n")
	return value
}

// allKeys returns the live keys of all databases with their values and expiry times. A replica of Redis has keys that Redis has not
// got round to deleting, and the other way round.
func allKeys(c *client) map[string]string {
	c.t.Helper()
	all := map[string]string{}
	for db := range 16 {
		c.do("SELECT", strconv.Itoa(db))
		names := strings.Fields(strings.Trim(c.do("KEYS", "*"), "[]"))
		var pipeline strings.Builder
		for i, quoted := range names {
			names[i], _ = strconv.Unquote(quoted)
			pipeline.WriteString(encode("PEXPIRETIME", names[i]) + encode("GET", names[i]))
		}
		c.send(pipeline.String())
		for _, name := range names {
			if expiry, value := c.reply(), c.reply(); value != "nil" {
				all[fmt.Sprint(db, " ", name)] = value + " until " + expiry
			}
		}
	}
	c.do("SELECT", "0")
	return all
}

// caughtUp waits until the replica is where the master is.
func caughtUp(t *testing.T, master, replica *client) {
	t.Helper()
	eventually(t, "the replica has caught up", func() bool {
		return field(master, "replication", "master_repl_offset") == field(replica, "replication", "slave_repl_offset") &&
			field(replica, "replication", "master_link_status") == "up"
	})
}

// sameKeys compares a replica with its master, after it has caught up.
func sameKeys(t *testing.T, master, replica *client) {
	t.Helper()
	caughtUp(t, master, replica)
	got, want := allKeys(replica), allKeys(master)
	if !maps.Equal(got, want) {
		t.Errorf("the replica has %d keys, the master %d", len(got), len(want))
		for name, value := range want {
			if got[name] != value {
				t.Errorf("%s: got %s, want %s", name, got[name], value)
			}
		}
		for name := range got {
			if want[name] == "" {
				t.Errorf("%s should not be there", name)
			}
		}
	}
}

// tat returns a TAT that lies a number of seconds ahead, and the words of SET that give it to a key.
func tat(seconds int) (nanos int64, words []string) {
	nanos = time.Now().UnixNano() + int64(seconds)*clock.NanosPerSecond
	return nanos, []string{strconv.FormatInt(nanos, 10), "PXAT", strconv.FormatInt(nanos/clock.NanosPerMilli+1, 10)}
}

// TestReplicaOfRedis follows a real Redis through everything that it does with limiter keys.
func TestReplicaOfRedis(t *testing.T) {
	parallel(t)
	redis := realredis.Start(t, "--repl-diskless-sync-delay", "0")
	master := dialTo(t, "tcp", redis.Address)
	set := func(key string, seconds int) {
		_, words := tat(seconds)
		if got := master.do(append([]string{"SET", key}, words...)...); got != "OK" {
			t.Fatal(got)
		}
	}
	for i := range 1000 {
		set(fmt.Sprint("before:", i), 1000+i)
	}
	master.do("SELECT", "3")
	set("k", 500)
	s := startServer(t, func(c *Config) { c.Shards = 3 })
	replica := dial(t, s)
	_, words := tat(100)
	replica.do(append([]string{"SET", "own"}, words...)...)
	follows(t, s, redis.Address)
	sameKeys(t, master, replica)

	for _, step := range []string{"FLUSHDB", "SWAPDB 0 5", "SELECT 5", "DEL before:1 before:2", "SWAPDB 5 0", "SELECT 0", "SET text hello", "SET k 5", "FLUSHALL"} {
		if got := master.run(step); strings.HasPrefix(got, "-") {
			t.Fatal(step, got)
		}
		set("after "+step, 50)
		sameKeys(t, master, replica)
	}
	master.run("MULTI")
	_, words = tat(70)
	master.do(append([]string{"SET", "in multi"}, words...)...)
	master.run("SELECT 2")
	master.do(append([]string{"SET", "in multi"}, words...)...)
	master.run("EXEC")
	master.do("EVAL", "for i = 1, 1000 do redis.call('SET', 's' .. i, ARGV[1], 'PXAT', ARGV[3]) end", "0", words[0], words[1], words[2])
	sameKeys(t, master, replica)
	if got := master.run("WAIT 1 5000"); got != "1" {
		t.Errorf("WAIT on the master says %s", got)
	}

	if got := replica.do("GET", "text"); got != "nil" {
		t.Errorf("a string has outlasted FLUSHALL: %s", got)
	}
	if got := replica.do("CL.THROTTLE", "k", "1", "1", "1"); got != "-"+errReadOnly.Error() {
		t.Errorf("a replica decides: %s", got)
	}
	if got := replica.do("CL.PROBE", "k", "1", "1", "1"); got != "[0 2 1 -1 1]" {
		t.Errorf("a replica does not look: %s", got)
	}
}
