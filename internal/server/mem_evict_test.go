package server

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/observe"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// queueMegabytes has a client queue commands of so many megabytes.
func queueMegabytes(c *client, megabytes int) {
	c.run("MULTI")
	for range megabytes {
		c.do("ECHO", strings.Repeat("x", 1_000_000))
	}
}

// TestEviction: where clients take too much memory together, those that take most are closed, but for those that are protected.
func TestEviction(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		log := filepath.Join(t.TempDir(), "log")
		s := startServer(t, func(c *Config) {
			configure(c)
			c.LogFile, c.MaxMemoryClients = log, config.Share{Bytes: 16 << 20}
		})
		other, modest, safe, greedy := dial(t, s), dial(t, s), dial(t, s), dial(t, s)
		safe.run("CLIENT NO-EVICT ON")
		queueMegabytes(safe, 7)
		queueMegabytes(modest, 2)
		greedy.run("CLIENT SETNAME greedy")
		queueMegabytes(greedy, 5)
		other.expect("PING", "PONG")
		if got := other.run("INFO stats"); !strings.Contains(got, `evicted_clients:0\r`) {
			t.Error("within the limit:", got)
		}
		greedy.send(encode("ECHO", strings.Repeat("x", 3_000_000)))
		eventually(t, "one client is evicted", func() bool { return strings.Contains(other.run("INFO stats"), `evicted_clients:1\r`) })
		modest.expect("DISCARD", "OK")
		safe.expect("DISCARD", "OK")
		if text, err := os.ReadFile(log); err != nil || strings.Count(string(text), "Evicting client: id=") != 1 || !strings.Contains(string(text), " name=greedy ") {
			t.Errorf("%v %s", err, text)
		}
		queueMegabytes(modest, 2)
		other.expect("CONFIG SET maxmemory-clients 1mb", "OK")
		modest.closed()
		other.expect("PING", "PONG")
	})
}

// TestEvictionWhileBusy: clients are kept within their memory while a script runs that never ends. The script's own client stays, though
// it uses most, and so do those that use little.
func TestEvictionWhileBusy(t *testing.T) {
	testenv.SkipUnlessAll(t)
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		s := startServer(t, func(c *Config) {
			configure(c)
			c.BusyReplyThresholdMillis, c.MaxMemoryClients = 20, config.Share{Bytes: 16 << 20}
		})
		other, caller := dial(t, s), dial(t, s)
		greedy := make([]*client, 6)
		for i := range greedy {
			greedy[i] = dial(t, s)
			greedy[i].run("PING")
		}
		caller.send(encode("EVAL", "while true do end", "0", strings.Repeat("x", 10_000_000)))
		eventually(t, "a script runs for long", s.busy.isOn)
		for _, c := range greedy {
			go func() { _, _ = io.WriteString(c, "*2\r\n$4\r\nECHO\r\n$9000000\r\n"+strings.Repeat("x", 8_000_000)) }()
		}
		eventually(t, "clients are evicted", func() bool {
			evicted := uint64(0)
			for _, l := range s.loops {
				l.published.Use(func(r *observe.Record) { evicted += r.EvictedClients })
			}
			return evicted == uint64(len(greedy)) && s.clientMemory() <= 16<<20
		})
		other.expect("SCRIPT KILL", "OK")
		if got := caller.reply(); !strings.Contains(got, "killed by user") {
			t.Error("the script's client gets", got)
		}
	})
}

// TestClientsLimit has what maxmemory-clients means.
func TestClientsLimit(t *testing.T) {
	parallel(t)
	large := process.BoundsWithin(100 << 20)
	for _, row := range []struct {
		set    config.Share
		bounds process.MemoryBounds
		want   int64
	}{
		{config.Share{}, large, 25 << 20},
		{config.Share{}, process.BoundsWithin(0), 0},
		{config.Share{Bytes: 5 << 20}, large, 5 << 20},
		{config.Share{Bytes: 1}, large, leastClientsBytes},
		{config.Share{Percent: 10}, large, 10 << 20},
		{config.Share{Percent: 10}, process.BoundsWithin(0), 0},
		{config.Share{Percent: 1}, process.BoundsWithin(1 << 20), leastClientsBytes},
	} {
		var s Server
		s.settings.Store(new(config.Default()))
		s.config().MaxMemoryClients = row.set
		s.bounds.Store(&row.bounds)
		if got := s.clientsLimit(); got != row.want {
			t.Errorf("%+v within %+v: %d, not %d", row.set, row.bounds, got, row.want)
		}
	}
}

// Keys make room for clients until those are evicted, so one pass must not take them far past their limit.
func TestPassEndsAtTheClientsLimit(t *testing.T) {
	const limit = 1 << 20
	l, conns := newScriptedLoop(t, 100, 600, 1)
	l.server.config().MaxMemoryClients = config.Share{Bytes: limit}
	for _, c := range conns {
		l.rouse(c)
	}
	l.pass()
	if bytes := l.server.clientMemory(); bytes <= limit || bytes > limit+3*readBytes {
		t.Errorf("clients use %d bytes", bytes)
	}
}

// TestWaitingPipelinesTakeLittle: what is left of a pipeline after its turn does not get a client evicted.
func TestWaitingPipelinesTakeLittle(t *testing.T) {
	s := newStage(t)
	bounded := s.server.config().Clone()
	bounded.MaxMemoryClients = config.Share{Bytes: 8 << 20}
	s.server.settings.Store(bounded)
	for range 220 {
		c, _ := s.join()
		s.say(c, strings.Repeat(encode("ECHO", "customer"), turnCommands+200))
	}
	s.turn()
	if bytes := s.server.clientMemory(); bytes < 1<<20 || bytes > 4<<20 {
		t.Errorf("the clients take %d bytes", bytes)
	}
}
