package server

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// noticeReply is the closing notice as client.reply shows it.
const noticeReply = ">[closing]"

// asLimiter names a connection as the libraries do.
func asLimiter(c *client) *client {
	c.t.Helper()
	c.expectPart("HELLO 2 SETNAME "+limiterName, `"redis"`)
	return c
}

func (c *client) closedWithNotice() {
	c.t.Helper()
	if rest, err := io.ReadAll(c.in); string(rest) != closingNotice || err != nil {
		c.t.Errorf("the connection ends with %.200q and %v, want only the notice", rest, err)
	}
}

// countUntilNotice increments a key all the time, and starts to close the connection by a function.
// Like a distant client, it goes on sending after the server has sent the notice. That must cause no
// reset. It returns the number of replies.
func countUntilNotice(c *client, key string, startClosing func()) (answered int) {
	c.t.Helper()
	noticed, failure := make(chan struct{}), make(chan error)
	go func() {
		var err error
		for late := 0; late < 5 && err == nil; time.Sleep(time.Millisecond) {
			_, err = io.WriteString(c, strings.Repeat(encode("INCR", key), 20))
			select {
			case <-noticed:
				late++
			default:
			}
		}
		failure <- err
	}()
	for {
		reply, err := readReply(c.in)
		if reply != fmt.Sprint(answered+1) {
			if reply != noticeReply || err != nil {
				c.t.Errorf("after %d replies comes %q and %v, want the notice", answered, reply, err)
			}
			break
		}
		if answered++; answered == 1 {
			startClosing()
		}
	}
	close(noticed)
	if err := <-failure; err != nil {
		c.t.Errorf("sending across the notice: %v", err)
	}
	c.closed()
	c.Close()
	return answered
}

func TestNoticeAtStop(t *testing.T) {
	parallel(t)
	everyTransport(t, func(t *testing.T, s *Server, c *client) {
		idle, other := asLimiter(dial(t, s)), dial(t, s)
		other.expect("CLIENT SETNAME "+limiterName+"-2", "OK")
		var wait func()
		answered := countUntilNotice(asLimiter(c), "n", func() { wait = terminate(t, s, endlessStopTimes) })
		idle.closedWithNotice()
		other.closed()
		idle.Close()
		other.Close()
		wait()
		next := startServer(t, func(c *Config) { c.Dir = s.config().Dir })
		dial(t, next).expect("INCRBY n 0", fmt.Sprint(answered))
	})
}

// manyEchoes has more replies than the sockets hold.
var manyEchoes = strings.Repeat(encode("ECHO", strings.Repeat("x", 10_000)), 1000)

// expectEchoes reads to the end, where only a whole reply may be followed by the notice.
func expectEchoes(c *client, wantsNotice bool) {
	c.t.Helper()
	output, err := io.ReadAll(c.in)
	replies, hasNotice := strings.CutSuffix(string(output), closingNotice)
	isCut := err != nil || !strings.HasSuffix(replies, "x\r\n")
	if hasNotice != wantsNotice || (hasNotice && isCut) {
		c.t.Errorf("the output ends with %q and %v, want the notice: %v", output[max(0, len(output)-40):], err, wantsNotice)
	}
}

func TestNoticeFollowsUnreadReplies(t *testing.T) {
	parallel(t)
	everyTransport(t, func(t *testing.T, s *Server, c *client) {
		asLimiter(c).send(manyEchoes)
		wait := terminate(t, s, endlessStopTimes)
		eventually(t, "the server stops", s.isDraining)
		expectEchoes(c, true)
		c.Close()
		wait()
	})
}

func TestNoticeAtKill(t *testing.T) {
	parallel(t)
	everyTransport(t, func(t *testing.T, s *Server, c *client) {
		s.stopTimes = endlessStopTimes
		if err := s.awaitLookAround(); err != nil { // so that the loops see those times
			t.Fatal(err)
		}
		admin := dial(t, s)
		c.expect("CLIENT SETNAME "+limiterName, "OK")
		answered := countUntilNotice(c, "n", func() { admin.expect("CLIENT KILL TYPE normal", "1") })
		admin.expect("INCRBY n 0", fmt.Sprint(answered))
	})
}

// TestNoticeAtHandover: the notice reaches the clients of standalone-port on the master and through a
// relay, with and without TLS.
func TestNoticeAtHandover(t *testing.T) {
	testenv.SkipUnlessAll(t)
	parallel(t)
	a := newAuthority(t)
	a.sign("server", a.cert)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		nodes := startCluster(t, 1, 1, func(c *Config) { configure(c); withTLSPorts(t, a.options("server", "no"))(c) })
		eventually(t, "the replica follows", func() bool { return nodes[1].status().link.IsUp() })
		clients := []*client{dialPort(t, nodes[0]), dialPort(t, nodes[1]), a.dialPort(t, nodes[0], ""), a.dialPort(t, nodes[1], "")}
		started, results := make(chan struct{}, len(clients)), make(chan [2]int)
		for i, c := range clients {
			asLimiter(c)
			go func() {
				results <- [2]int{i, countUntilNotice(c, fmt.Sprint("n", i), func() { started <- struct{}{} })}
			}()
		}
		for range clients {
			<-started
		}
		dial(t, nodes[1]).expect("CLUSTER FAILOVER", "OK")
		for range clients {
			result := <-results
			dialPort(t, nodes[1]).expect(fmt.Sprintf("INCRBY n%d 0", result[0]), fmt.Sprint(result[1]))
		}
	})
}

// TestNoticeThroughRelay: a relay passes the notice on, and never makes one up.
func TestNoticeThroughRelay(t *testing.T) {
	parallel(t)
	onTestCluster(t, "the relay stops", 3, nil, func(t *testing.T, c *testCluster) {
		answered := countUntilNotice(asLimiter(c.nodes[1].dialPort()), "n", c.nodes[1].terminate)
		c.nodes[2].dialPort().expect("INCRBY n 0", fmt.Sprint(answered))
	})
	onTestCluster(t, "the master stops", 3, nil, func(t *testing.T, c *testCluster) {
		answered := countUntilNotice(asLimiter(c.nodes[1].dialPort()), "n", c.nodes[0].terminate)
		c.nodes[2].dialPort().expect("INCRBY n 0", fmt.Sprint(answered))
	})
	onTestCluster(t, "the relay gives up on its master", 3, nil, func(t *testing.T, c *testCluster) {
		limiter := asLimiter(c.nodes[1].dialPort())
		c.network.Cut(c.nodes[0].ip, c.nodes[1].ip)
		limiter.send(encode("INCR", "n"))
		c.nodes[1].terminate()
		limiter.closed()
	})
}

// TestNoticeOnlyAfterAllReplies goes through the states in which a connection can be closed.
func TestNoticeOnlyAfterAllReplies(t *testing.T) {
	parallel(t)
	kill := func(t *testing.T, s *Server) {
		time.Sleep(time.Millisecond) // until the server has done what it can
		dial(t, s).expect("CLIENT KILL TYPE normal", "1")
		time.Sleep(time.Millisecond)
	}
	// holdReply has a call run, whose reply then waits for the replica that it returns.
	holdReply := func(t *testing.T, s *Server, c *client) *fakeReplica {
		c.expect("CONFIG SET sync-replicas 1", "OK")
		f := newFakeReplica(t, s)
		f.attach()
		eventually(t, "the replica counts", func() bool { return s.replicas.reached(f.offset, false) == 1 })
		c.send(encode("INCR", "n"))
		for f.next() != "[REPLCONF GETACK *]" {
		}
		return f
	}
	for name, test := range map[string]func(t *testing.T, s *Server, c *client){
		"idle": func(t *testing.T, s *Server, c *client) {
			c.expect("CONFIG SET timeout 1", "OK")
			c.closedWithNotice()
		},
		"in RESP3": func(t *testing.T, s *Server, c *client) {
			c.run("HELLO 3")
			kill(t, s)
			c.closedWithNotice()
		},
		"its user is deleted": func(t *testing.T, s *Server, c *client) {
			c.expect("ACL SETUSER app on >secret +@all", "OK")
			c.expect("AUTH app secret", "OK")
			dial(t, s).expect("ACL DELUSER app", "1")
			c.closedWithNotice()
		},
		"it has lost its name": func(t *testing.T, s *Server, c *client) {
			c.expect("RESET", "RESET")
			kill(t, s)
			c.closed()
		},
		"its replies are off": func(t *testing.T, s *Server, c *client) {
			c.send(encode("CLIENT", "REPLY", "OFF") + encode("INCR", "n"))
			kill(t, s)
			c.closed()
		},
		"a command is blocked at a kill": func(t *testing.T, s *Server, c *client) {
			c.send(encode("WAIT", "1", "0"))
			kill(t, s)
			c.closed()
		},
		"a command is blocked at a stop": func(t *testing.T, s *Server, c *client) {
			c.send(encode("WAIT", "1", "0"))
			time.Sleep(time.Millisecond)
			defer terminate(t, s, usualStopTimes)()
			c.closed()
		},
		"it has sent SHUTDOWN": func(t *testing.T, s *Server, c *client) {
			c.send(encode("SHUTDOWN", "NOSAVE"))
			<-s.EndRequested()
			stopServer(t, s)
			c.closed()
		},
		"a command is paused": func(t *testing.T, s *Server, c *client) {
			c.expect("CLIENT PAUSE 1000 WRITE", "OK")
			c.send(encode("INCR", "n"))
			kill(t, s)
			c.closedWithNotice()
			dial(t, s).expect("INCR n", "1")
		},
		"unsent replies are read soon after a kill": func(t *testing.T, s *Server, c *client) {
			c.send(manyEchoes)
			kill(t, s)
			expectEchoes(c, true)
		},
		"unsent replies are read long after a kill": func(t *testing.T, s *Server, c *client) {
			c.send(manyEchoes)
			kill(t, s)
			time.Sleep(2 * usualStopTimes.close)
			expectEchoes(c, false)
		},
		"it is evicted with unsent replies": func(t *testing.T, s *Server, c *client) {
			c.send(manyEchoes)
			time.Sleep(time.Millisecond)
			dial(t, s).expect("CONFIG SET maxmemory-clients 1mb", "OK")
			time.Sleep(10 * time.Millisecond)
			expectEchoes(c, false)
		},
		"a held reply is confirmed after a kill": func(t *testing.T, s *Server, c *client) {
			f := holdReply(t, s, c)
			c.send(encode("INCR", "n"))
			kill(t, s)
			f.acknowledge(0)
			c.expectReplies("INCR", "1")
			c.closedWithNotice()
			dial(t, s).expect("GET n", `"1"`)
		},
		"a held reply is never confirmed": func(t *testing.T, s *Server, c *client) {
			c.expect("CONFIG SET min-replicas-max-lag 2", "OK")
			holdReply(t, s, c)
			c.closed()
		},
		"a held reply is not confirmed after a kill": func(t *testing.T, s *Server, c *client) {
			holdReply(t, s, c)
			kill(t, s)
			c.closed()
		},
	} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				s := startServer(t, func(c *Config) { c.Shards, c.ReplPingReplicaPeriodSeconds = 2, 1000 })
				test(t, s, asLimiter(dial(t, s)))
			})
		})
	}
}
