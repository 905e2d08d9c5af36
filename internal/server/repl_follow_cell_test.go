package server

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestReplicaOfRedisCell follows a Redis with redis-cell, which sends the calls themselves. REDIS_CELL_SO may name a real one, from 0.3.0 on.
func TestReplicaOfRedisCell(t *testing.T) {
	parallel(t)
	t.Run("played", func(t *testing.T) {
		s := startServer(t, func(c *Config) { c.Shards = 2 })
		m := playMaster(t, s)
		m.send(encode("SELECT", "0") + encode("CL.THROTTLE", "before", "10", "1", "60", "5") + encode("cl.throttle", "other", "10", "1", "60") +
			encode("CL.THROTTLE", "before", "10", "1", "60", "7") + encode("CL.THROTTLE", "before", "10", "1", "60", "0") + encode("REPLCONF", "GETACK", "*"))
		m.reply()
		goesOnFromFive(t, dial(t, s))
	})
	if module := os.Getenv("REDIS_CELL_SO"); module != "" {
		t.Run("real", func(t *testing.T) { replacesRedisCell(t, module) })
	}
}

// goesOnFromFive makes a replica the master, where the key before has taken 5 of its 11 tokens.
func goesOnFromFive(t *testing.T, replica *client) {
	t.Helper()
	replica.run("REPLICAOF NO ONE")
	if got := replica.run("CL.THROTTLE before 10 1 60 7"); !strings.HasPrefix(got, "[1 11 6 ") {
		t.Errorf("tokens are given twice: %s", got)
	}
	if got := replica.run("CL.THROTTLE before 10 1 60 6"); !strings.HasPrefix(got, "[0 11 0 ") {
		t.Errorf("the rest is not there: %s", got)
	}
}

// replacesRedisCell has clients call while cellserver follows a Redis, and then takes its place.
func replacesRedisCell(t *testing.T, module string) {
	redis := realredis.Start(t, "--repl-diskless-sync-delay", "0", "--loadmodule", module)
	master := dialTo(t, "tcp", redis.Address)
	if got := master.run("CL.THROTTLE before 10 1 60 5"); got != "[0 11 6 -1 300]" {
		t.Fatal(got)
	}
	s := startServer(t, func(c *Config) { c.Shards = 2 })
	replica := dial(t, s)
	follows(t, s, redis.Address)
	offset := field(master, "replication", "master_repl_offset")
	master.run("CL.THROTTLE before 10 1 60 0")
	if field(master, "replication", "master_repl_offset") == offset {
		t.Fatal("this redis-cell is older than 0.3.0, which is the first to send its calls to replicas")
	}
	var callers sync.WaitGroup
	for i := range 4 {
		c := dialTo(t, "tcp", redis.Address)
		callers.Go(func() {
			for n := range 500 {
				c.do("CL.THROTTLE", fmt.Sprint("k", (n+i)%50), "15", "30", "60", strconv.Itoa(n%3))
			}
		})
	}
	callers.Wait()
	master.do("EVAL", "return redis.call('CL.THROTTLE', KEYS[1], 5, 1, 3600)", "1", "by-script")
	caughtUp(t, master, replica)
	keys := allKeys(master)
	if len(keys) != 52 {
		t.Fatalf("the master has %d keys", len(keys))
	}
	for name := range keys {
		name = strings.TrimPrefix(name, "0 ")
		want, got := digits(t, master, name), digits(t, replica, name)
		if late := time.Duration(got - want); late < -time.Second || late > time.Second {
			t.Errorf("%s: the TAT is %v later than the master's", name, late)
		}
	}
	goesOnFromFive(t, replica)
}

// digits returns the TAT of a key.
func digits(t *testing.T, c *client, key string) int64 {
	t.Helper()
	value := c.do("GET", key)
	nanos, err := strconv.ParseInt(strings.Trim(value, `"`), 10, 64)
	if err != nil {
		t.Errorf("%s has the value %s", key, value)
	}
	return nanos
}

// TestReplicaOverTLS: each end shows its certificate, and one of another authority is refused.
func TestReplicaOverTLS(t *testing.T) {
	parallel(t)
	own, other := newAuthority(t), newAuthority(t)
	own.sign("server", own.cert)
	other.sign("server", other.cert)
	port := strconv.Itoa(testenv.FreePort(t))
	realredis.Start(t, "--repl-diskless-sync-delay", "0", "--tls-port", port,
		"--tls-cert-file", own.file("server.crt"), "--tls-key-file", own.file("server.key"), "--tls-ca-cert-file", own.file("ca.crt"))
	for _, authority := range []*authority{own, other} {
		s := startServer(t, func(c *Config) { c.TLSReplication, c.TLS = true, authority.options("server", "no") })
		replica := dial(t, s)
		if authority == own {
			follows(t, s, "127.0.0.1:"+port)
			continue
		}
		replica.run("REPLICAOF 127.0.0.1 " + port)
		time.Sleep(100 * time.Millisecond)
		if got := replica.run("ROLE"); !strings.Contains(got, `"connect`) || strings.Contains(got, "connected") {
			t.Errorf("a master with a certificate of another authority: %s", got)
		}
	}
}
