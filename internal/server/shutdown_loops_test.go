package server

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/server/lifecycle"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// endlessStopTimes make a stop wait for its clients, so that a test does not depend on speed.
var endlessStopTimes = stopTimes{patience, patience, patience, patience, patience}

// terminate stops a server as its program does at SIGTERM. The function waits for the end.
func terminate(t *testing.T, s *Server, times stopTimes) (wait func()) {
	s.stopTimes = times
	ended := make(chan error, 1)
	go func() {
		<-s.EndRequested()
		ended <- s.Shutdown(context.Background())
	}()
	s.EndFor("SIGTERM")
	return func() {
		t.Helper()
		select {
		case err := <-ended:
			if err != nil {
				t.Error(err)
			}
		case <-time.After(patience / 2):
			t.Fatal("the server does not end")
		}
	}
}

// everyTransport runs a test with a server that saves, and a client on each kind of connection.
func everyTransport(t *testing.T, test func(t *testing.T, s *Server, c *client)) {
	a := newAuthority(t)
	a.sign("server", a.cert)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		for _, kind := range []string{"tcp", "tls", "unix"} {
			if kind == "unix" && runtime.GOOS == "windows" {
				continue
			}
			t.Run(kind, func(t *testing.T) {
				if kind != "tcp" {
					testenv.SkipUnlessAll(t)
				}
				s := startServer(t, func(c *Config) {
					configure(c)
					c.TLSPort, c.TLS = testenv.FreePort(t), a.options("server", "no")
					if kind == "unix" {
						c.UnixSocket = testenv.SocketPath(t)
					}
				})
				var c *client
				var err error
				switch kind {
				case "tcp":
					c = dial(t, s)
				case "unix":
					c = dialTo(t, "unix", s.config().UnixSocket)
				case "tls":
					if c, _, err = a.dialTLS(s, "", 0); err != nil {
						t.Fatal(err)
					}
				}
				c.expect("CONFIG SET shutdown-on-sigterm save", "OK")
				test(t, s, c)
			})
		}
	})
}

// TestStopLosesNoReply: a client that sends throughout a stop, and reads only afterwards, is never
// reset. It gets a reply for exactly those calls that the next start finds counted.
func TestStopLosesNoReply(t *testing.T) {
	parallel(t)
	everyTransport(t, func(t *testing.T, s *Server, c *client) {
		// More replies than the sockets hold.
		round := strings.Repeat(encode("INCR", "n")+encode("ECHO", strings.Repeat("x", 10_000)), 10)
		c.send(strings.Repeat(round, 100))
		times := endlessStopTimes
		times.lastReads = time.Millisecond
		wait := terminate(t, s, times)
		eventually(t, "the server stops", s.isDraining)
		c.send(strings.Repeat(round, 100))
		answered := 0
		for {
			reply, err := readReply(c.in)
			if err == io.EOF {
				break
			} else if err != nil {
				t.Fatalf("after %d calls: %v", answered, err)
			}
			if reply == fmt.Sprint(answered+1) {
				answered++
			}
		}
		c.send(round)
		c.send(round) // this one would fail after a reset
		c.Close()
		wait()
		next := startServer(t, func(c *Config) { c.Dir = s.config().Dir })
		dial(t, next).expect("INCRBY n 0", fmt.Sprint(answered))
	})
}

// TestStopAnswersWhatWasRead: commands that wait behind a long one are answered too.
func TestStopAnswersWhatWasRead(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		s := startServer(t, configure)
		s.stopTimes = endlessStopTimes
		c := dial(t, s)
		c.send(encode("PING") + strings.Repeat(encode("EVAL", "for i = 1, 10000 do end return redis.call('INCR', 'n')", "0"), 100))
		c.reply()
		s.notify(lifecycle.Abort{})
		for i := range 100 {
			if got := c.reply(); got != fmt.Sprint(i+1) {
				t.Fatalf("reply %d is %s", i+1, got)
			}
		}
		c.closed()
	})
}

// TestForcedStopSavesLastCalls: force gives up only what cannot be saved.
func TestForcedStopSavesLastCalls(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) { c.ShutdownOnSIGTERM = "save force" })
	s.EndFor("SIGTERM")
	<-s.EndRequested()
	dial(t, s).expect("INCR n", "1")
	if err := s.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	dial(t, startServer(t, func(c *Config) { c.Dir = s.config().Dir })).expect("INCR n", "2")
}

// TestSignalLetsScriptFinish: a signal does not leave half of a short script's effects.
func TestSignalLetsScriptFinish(t *testing.T) {
	parallel(t)
	s := startServer(t, nil)
	c := dial(t, s)
	c.expect("PING", "PONG")
	c.send(encode("EVAL", "redis.call('INCR', 'n') for i = 1, 1e6 do end return redis.call('INCR', 'n')", "0"))
	time.Sleep(5 * time.Millisecond)
	wait := terminate(t, s, endlessStopTimes)
	c.expectReplies("EVAL", "2")
	c.Close()
	wait()
}

// TestNoClientHoldsUpAStop: the stop ends by its own timeouts, whatever a client does.
func TestNoClientHoldsUpAStop(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "never closes")
	times := endlessStopTimes
	times.lastReads, times.close = 10*time.Millisecond, 50*time.Millisecond
	for name, behave := range map[string]func(c *client){
		"never closes": func(*client) {},
		"never reads":  func(c *client) { go flood(c, encode("ECHO", strings.Repeat("x", 10_000))) },
		"never stops": func(c *client) {
			go flood(c, encode("PING"))
			go io.Copy(io.Discard, c)
		},
		"waits": func(c *client) { c.send(encode("WAIT", "1", "0")) },
	} {
		testenv.Run(t, name, func(t *testing.T) {
			everyTransport(t, func(t *testing.T, s *Server, c *client) {
				behave(c)
				terminate(t, s, times)()
			})
		})
	}
}

// TestStopWaitsForNoIdleClient: neither Shutdown in a program, nor SHUTDOWN NOW, waits for clients
// to close, also after a handover. A paused call is not executed.
func TestStopWaitsForNoIdleClient(t *testing.T) {
	parallel(t)
	nodes := startClusterWithReplica(t)
	for i, s := range nodes {
		s.stopTimes = endlessStopTimes
		idle, paused := dial(t, s), dial(t, s)
		idle.expect("PING", "PONG")
		if i > 0 {
			idle.expect("CLIENT PAUSE 600000 WRITE", "OK")
			paused.send(encode("INCR", "n"))
			dial(t, s).send(encode("SHUTDOWN", "NOW"))
			<-s.EndRequested()
		}
		ctx, cancel := context.WithTimeout(t.Context(), patience/2)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Fatal(err)
		}
		idle.closed()
		paused.closed()
	}
}

func startClusterWithReplica(t *testing.T) []*Server {
	nodes := startCluster(t, 1, 1, nil)
	eventually(t, "the replica follows", func() bool { return nodes[1].status().link.IsUp() })
	return nodes
}

// TestRedirectsAfterHandover: the old master redirects old and new connections until they have left.
func TestRedirectsAfterHandover(t *testing.T) {
	testenv.SkipUnlessAll(t) // a handover has only seconds
	parallel(t)
	nodes := startClusterWithReplica(t)
	old := dial(t, nodes[0])
	old.expect("INCR bar", "1")
	old.run("CLIENT KILL TYPE normal") // that has made the cluster
	wait := terminate(t, nodes[0], endlessStopTimes)
	eventually(t, "the replica has taken over", nodes[0].isReplica)
	time.Sleep(2 * briefRedirectSilence)
	fresh := dial(t, nodes[0])
	for _, c := range []*client{old, fresh} {
		c.expect("INCR bar", fmt.Sprint("-MOVED 5061 127.0.0.1:", nodes[1].config().Port))
		c.Close()
	}
	wait()
	dial(t, nodes[1]).expect("INCR bar", "2")
}

// TestRedirectingEnds: neither idle connections nor a client that ignores MOVED keep the old master.
func TestRedirectingEnds(t *testing.T) {
	parallel(t)
	for _, ignoresMoved := range []bool{false, true} {
		s, times := startClusterWithReplica(t)[0], usualStopTimes
		times.redirect, times.redirectSilence, times.close = patience, 50*time.Millisecond, 50*time.Millisecond
		if c := dial(t, s); ignoresMoved {
			times.redirect, times.redirectSilence = times.redirectSilence, times.redirect
			go flood(c, encode("INCR", "bar"))
			go io.Copy(io.Discard, c)
		}
		terminate(t, s, times)()
	}
}

// TestNodesConnectDuringHandover: the new master may need another connection to end the old one's
// pause, and has to log in for it.
func TestNodesConnectDuringHandover(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		s := startCluster(t, 1, 0, nil)[0]
		dial(t, s).expect("CONFIG SET requirepass secret", "OK")
		if _, err := s.yield(t.Context()); err != nil {
			t.Fatal(err)
		}
		node := dial(t, s)
		node.expect("AUTH secret", "OK")
		node.expect("CLUSTER BUS", "OK")
	})
}
