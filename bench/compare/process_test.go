package main

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// requireTools ends a test that needs Redis's programs where they are missing.
func requireTools(t testing.TB) {
	t.Helper()
	realredis.Tool(t, "redis-server")
	if err := checkTools(); err != nil {
		realredis.Missing(t, err)
	}
}

// smallBench returns a bench for few keys, with everything on core 0.
func smallBench(t *testing.T) *bench {
	t.Helper()
	requireTools(t)
	p, err := parsePlan(strings.Fields("-keys 1000 -clients 4 -seconds 0.05 -client-cores 0"))
	if err != nil {
		t.Fatal(err)
	}
	b := &bench{plan: p, folder: t.TempDir(), report: t.Output(), progress: t.Output()}
	t.Cleanup(b.close)
	return b
}

func startRedis(t *testing.T) *server {
	t.Helper()
	s, err := smallBench(t).start(t.Context(), plainRedis, contender{kind: plainRedis})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *server) mustCall(t *testing.T, arguments ...string) string {
	t.Helper()
	reply, err := s.call(t.Context(), arguments...)
	if err != nil {
		t.Fatal(err)
	}
	return reply
}

// The process is named as awkwardly as it can be.
func TestParseChildTimes(t *testing.T) {
	const stat = "77 (a ) 1 2) S 1 77 77 0 -1 4194560 100 200 0 0 31 32 33 34 20 0 1 0 5 6 7"
	if got, err := parseChildTimes(stat); err != nil || got != 670*time.Millisecond {
		t.Errorf("got %v, %v, want 0.67s", got, err)
	}
	for _, stat := range []string{"", "77 (a) S 1 2 3", strings.Replace(stat, " 33 ", " x ", 1)} {
		if got, err := parseChildTimes(stat); err == nil {
			t.Errorf("%q: accepted as %v", stat, got)
		}
	}
}

func TestFields(t *testing.T) {
	const text = "# Persistence\r\naof_rewrites:12\r\nVmRSS:\t  2048 kB\nmodel\t: 207\nmodel name\t: A Chip\nmodel name\t: Other\n"
	if got := fieldOf(text, "model name"); got != "A Chip" {
		t.Errorf("got %q", got)
	}
	for name, want := range map[string]float64{"aof_rewrites": 12, "VmRSS": 2048} {
		if got, err := numberOf(text, name); err != nil || got != want {
			t.Errorf("%s is %g, %v, want %g", name, got, err, want)
		}
	}
	for _, name := range []string{"aof_rewrite", "rewrites", "model name"} {
		if got, err := numberOf(text, name); err == nil {
			t.Errorf("%s: accepted as %g", name, got)
		}
	}
}

// The CPU time is the server's own, and only that after the work has begun counts.
func TestCPUOf(t *testing.T) {
	s := startRedis(t)
	work := func() { s.mustCall(t, "EVAL", "for i = 1, 2e7 do end return 1", "0") }
	reported := func() time.Duration {
		user, _ := s.info(t.Context(), "cpu", "used_cpu_user")
		system, _ := s.info(t.Context(), "cpu", "used_cpu_sys")
		return time.Duration((user + system) * float64(time.Second))
	}
	var before time.Duration
	cpu, err := s.cpuOf(t.Context(), func(begin func()) error {
		work()
		before = reported()
		begin()
		work()
		return nil
	})
	if want := reported() - before; err != nil || cpu < want*3/4 || cpu > want*5/4 {
		t.Errorf("got %v, %v; Redis reports %v", cpu, err, want)
	}
}

func TestKillEndsPausedServer(t *testing.T) {
	b := smallBench(t)
	s, err := b.start(t.Context(), plainRedis, contender{kind: plainRedis})
	if err != nil {
		t.Fatal(err)
	}
	s.setPaused(true)
	s.kill()
	if conn, err := net.Dial("tcp", testenv.Address(s.port)); err == nil {
		conn.Close()
		t.Error("a server accepts after its end")
	}
}

// What does not come up, or does not decide, is an error with the server's own words.
func TestStartRefuses(t *testing.T) {
	b := smallBench(t)
	for want, c := range map[string]contender{
		"nonsense":        {kind: redisLua, options: []string{"--nonsense", "1"}},
		"unknown command": {kind: plainRedis},
	} {
		if _, err := b.startFilled(t.Context(), c.kind, c, longLived); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v does not say %q", err, want)
		}
	}
}

// Ctrl-C in mid-measurement ends it, though it would take hours.
func TestCancel(t *testing.T) {
	b := smallBench(t)
	s, err := b.startFilled(t.Context(), redisLua, contender{kind: redisLua}, longLived)
	if err != nil {
		t.Fatal(err)
	}
	b.length = time.Hour
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := b.closedLoop(s, 1)(ctx); err == nil || ctx.Err() == nil {
		t.Errorf("a closed loop ended with %v", err)
	}
	tree, err := b.openCheckout(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	b.keys = 1_000_000 // so that no call is refused
	ctx, cancel = context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if _, err := b.startLibrary(ctx, tree, job{Interface: "go", Call: peerCall, URL: "redis://" + testenv.Address(s.port)}, s); err == nil || ctx.Err() == nil {
		t.Errorf("callers ended with %v", err)
	}
}
