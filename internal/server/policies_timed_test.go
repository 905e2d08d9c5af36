package server

import (
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A timedServer is a server with policies whose time a test sets, and which it can restart or fail over.
type timedServer struct {
	t        *testing.T
	server   *Server
	client   *client
	shards   *rand.Rand // chooses their number
	file     string
	now      time.Time
	nowNanos atomic.Int64 // now, for the goroutines of the server
}

func startTimedServer(t *testing.T, shards *rand.Rand, now time.Time, file string) *timedServer {
	s := &timedServer{t: t, shards: shards, file: file, now: now}
	s.nowNanos.Store(now.UnixNano())
	s.use(s.startAnother())
	return s
}

func (s *timedServer) start(configure func(*Config)) *Server {
	started := startFrozenServer(s.t, s.now, func(c *Config) {
		configure(c)
		c.Shards, c.LogLevel = 1+s.shards.IntN(3), "nothing"
	})
	started.policies.Now = s.nowNanos.Load
	return started
}

// startAnother starts a server with the policy file, in an empty directory.
func (s *timedServer) startAnother() *Server {
	return s.start(policyFileWith(s.t, s.file, withLog("no", nil)))
}

func (s *timedServer) use(server *Server) { s.server, s.client = server, dial(s.t, server) }

func (s *timedServer) setTime(now time.Time) {
	s.now = now
	s.nowNanos.Store(now.UnixNano())
	setTime(s.server, now)
}

func (s *timedServer) load(file string) {
	s.file = file
	replaceFile(s.t, s.server.config().PolicyFile, file)
	s.client.expect("CL.POLICY LOAD", "OK")
}

func (s *timedServer) restart() {
	stopServer(s.t, s.server)
	s.use(s.start(func(c *Config) { *c = *s.server.config() }))
}

// failOver promotes a replica that has only just started.
func (s *timedServer) failOver() {
	replica := s.startAnother()
	s.client.expect("CONFIG SET repl-diskless-sync-delay 0", "OK")
	follows(s.t, replica, testenv.Address(s.server.config().Port))
	c := dial(s.t, replica)
	caughtUp(s.t, s.client, c)
	c.expect("REPLICAOF NO ONE", "OK")
	stopServer(s.t, s.server)
	s.use(replica)
}
