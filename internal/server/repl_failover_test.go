package server

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/realredis"
)

// hasRole waits until a server is a master or a slave, as ROLE says.
func hasRole(c *client, role string) {
	c.t.Helper()
	eventually(c.t, "the server is "+role, func() bool { return strings.HasPrefix(c.do("ROLE"), `["`+role) })
}

// TestFailoverErrors has the answers of Redis 7.0, in a server with one replica.
func TestFailoverErrors(t *testing.T) {
	parallel(t)
	master, replica := startServer(t, nil), startServer(t, nil)
	if got := dial(t, master).run("FAILOVER"); got != "-ERR FAILOVER requires connected replicas." {
		t.Errorf("without replicas: %s", got)
	}
	follows(t, replica, address(master))
	const needsBoth = "-ERR FAILOVER with force option requires both a timeout and target HOST and IP."
	to := fmt.Sprintf("TO 127.0.0.1 %d", replica.config().Port)
	c := dial(t, master)
	for command, want := range map[string]string{
		"ABORT":                           "-ERR No failover in progress.",
		"ABORT X":                         "-ERR syntax error",
		"X":                               "-ERR syntax error",
		"TIMEOUT":                         "-ERR syntax error",
		"TIMEOUT x":                       "-ERR value is not an integer or out of range",
		"TIMEOUT 0":                       "-ERR FAILOVER timeout must be greater than 0",
		"TIMEOUT -1":                      "-ERR FAILOVER timeout must be greater than 0",
		"TIMEOUT 10 TIMEOUT 10":           "-ERR syntax error",
		"TO a":                            "-ERR syntax error",
		"TO a b":                          "-ERR value is not an integer or out of range",
		"TO a 1":                          "-ERR FAILOVER target HOST and PORT is not a replica.",
		to + " " + to:                     "-ERR syntax error",
		to + " FORCE":                     needsBoth,
		"FORCE":                           needsBoth,
		"TIMEOUT 100 FORCE":               needsBoth,
		"TO x 99999999999999999999 FORCE": "-ERR value is not an integer or out of range",
	} {
		if got := c.run("FAILOVER " + command); got != want {
			t.Errorf("FAILOVER %s: got %s, want %s", command, got, want)
		}
	}
	if got := dial(t, replica).run("FAILOVER"); got != "-ERR FAILOVER is not valid when server is a replica." {
		t.Errorf("at a replica: %s", got)
	}
}

// TestFailover hands over back and forth while clients call. No call fails but with READONLY, after which a client looks for the new
// master, and what was acknowledged before is there.
func TestFailover(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		a, b := startServer(t, nil), startServer(t, nil)
		follows(t, b, address(a))
		servers := []*Server{a, b}
		var acknowledged atomic.Int64
		var callers sync.WaitGroup
		done := make(chan struct{})
		for i := range 3 {
			clients := []*client{dial(t, a), dial(t, b)}
			callers.Go(func() {
				for n, at := 0, 0; ; {
					select {
					case <-done:
						return
					default:
					}
					switch reply := clients[at].do("CL.THROTTLE", fmt.Sprint(i, ":", n), "0", "1", "1000"); {
					case strings.HasPrefix(reply, "[0 "):
						n++
						acknowledged.Add(1)
					case reply == "-"+errReadOnly.Error():
						at = 1 - at
					default:
						t.Errorf("CL.THROTTLE: %s", reply)
						return
					}
				}
			})
		}
		for round := range 6 {
			from, to := servers[round%2], servers[1-round%2]
			c := dial(t, from)
			time.Sleep(20 * time.Millisecond)
			if got := c.run("FAILOVER"); got != "OK" {
				t.Fatal(got)
			}
			hasRole(c, "slave")
			hasRole(dial(t, to), "master")
			linkIsUp(t, from)
		}
		close(done)
		callers.Wait()
		sameDigest(t, a, b)
		if got, want := dial(t, a).do("DBSIZE"), fmt.Sprint(acknowledged.Load()); got != want {
			t.Errorf("there are %s keys after %s calls", got, want)
		}
		if a.replicas.copies.Load()+b.replicas.copies.Load() != 1 {
			t.Error("a server needed a copy after it had handed over")
		}
	})
}

// TestFailoverEnds: a replica that never gets to the end of the stream does not become the master, and callers wait no longer than that.
func TestFailoverEnds(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		s := startServer(t, nil)
		lazy := newFakeReplica(t, s)
		lazy.attach()
		c := dial(t, s)
		c.run("CL.THROTTLE k 5 1 100")
		for _, end := range []struct {
			command string
			abort   string
		}{{"FAILOVER TIMEOUT 100", ""}, {"FAILOVER", "FAILOVER ABORT"}} {
			if got := c.run(end.command); got != "OK" {
				t.Fatal(got)
			}
			if end.abort != "" { // on a busy machine, the other may have timed out already
				if got := c.run("FAILOVER"); got != "-ERR FAILOVER already in progress." {
					t.Errorf("a second FAILOVER: %s", got)
				}
				if got := c.run("REPLICAOF NO ONE"); got != "-ERR REPLICAOF not allowed while failing over." {
					t.Errorf("REPLICAOF: %s", got)
				}
				if got := field(c, "replication", "master_failover_state"); got != "waiting-for-sync" {
					t.Errorf("the failover's state is %s", got)
				}
			}
			waits := dial(t, s)
			waits.send(encode("CL.THROTTLE", "k", "5", "1", "100"))
			if end.abort != "" {
				time.Sleep(20 * time.Millisecond)
				if got := c.run(end.abort); got != "OK" {
					t.Error(got)
				}
			}
			if got := waits.reply(); !strings.HasPrefix(got, "[0 6 ") {
				t.Errorf("after %s: %s", end.command, got)
			}
		}
	})
}

// TestFailoverWithRedis hands over to a real Redis, which hands back.
func TestFailoverWithRedis(t *testing.T) {
	parallel(t)
	s := startServer(t, nil)
	c := dial(t, s)
	host, port, _ := net.SplitHostPort(address(s))
	redis := dialTo(t, "tcp", realredis.Start(t, "--replicaof", host+" "+port, "--save", "").Address)
	for i := range 100 {
		c.run(fmt.Sprintf("CL.THROTTLE %d 5 1 100", i))
	}
	for _, pair := range [][2]*client{{c, redis}, {redis, c}} {
		caughtUp(t, pair[0], pair[1])
		if got := pair[0].run("FAILOVER"); got != "OK" {
			t.Fatal(got)
		}
		hasRole(pair[0], "slave")
		hasRole(pair[1], "master")
		sameKeys(t, pair[1], pair[0])
	}
	if got := c.run("CL.THROTTLE 0 5 1 100"); !strings.HasPrefix(got, "[0 6 4 ") {
		t.Errorf("after two failovers: %s", got)
	}
}
