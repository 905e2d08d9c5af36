package server

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/netio"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// scripted is a transport that reads the same input over and over and counts what is written.
type scripted struct {
	input   string
	rest    string // of the input, since the last read had no room for it
	written int
	closed  bool
}

func (t *scripted) Read(p []byte) (int, error) {
	if t.rest == "" {
		t.rest = t.input
	}
	n := copy(p, t.rest)
	t.rest = t.rest[n:]
	return n, nil
}

func (t *scripted) Write(p []byte) (int, error)     { t.written += len(p); return len(p), nil }
func (t *scripted) Await(netio.Interest)            {}
func (t *scripted) Refuse(string)                   {}
func (t *scripted) Close()                          { t.closed = true }
func (t *scripted) Describe() (string, string, int) { return "", "", -1 }
func (t *scripted) HasLeft() bool                   { return false }
func (t *scripted) Release() (net.Conn, error)      { return nil, net.ErrClosed }
func (t *scripted) IsUnix() bool                    { return true }

// throttleCall is the usual call of CL.THROTTLE. Its key lives for ten seconds more, so it is there in the next pass, however long that takes.
func throttleCall(key int) []string {
	return []string{"CL.THROTTLE", fmt.Sprintf("key:%012d", key), "1000000", "6", "60"}
}

// throttleAllCall asks about three limits of one user.
func throttleAllCall(user int) (words []string) {
	words = append(words, "CL.MTHROTTLE")
	for limit := range 3 {
		words = append(words, fmt.Sprintf("{%012d}:%d", user, limit), "1000000", "6", "60", "1")
	}
	return words
}

// newScriptedLoop returns a loop that does not run by itself, with connections that send the same pipelines of CL.THROTTLE in every pass.
func newScriptedLoop(t testing.TB, connections, depth, keys int) (*loop, []*conn) {
	return newLoopOfCalls(t, connections, depth, keys, throttleCall)
}

// newStandingServer returns a server whose loops do not run by themselves.
func newStandingServer(t testing.TB, shards int) *Server {
	config := config.Default()
	config.Bind, config.Port, config.Shards, config.IO = []string{"127.0.0.1"}, testenv.FreePort(t), shards, netio.Goroutines
	config.Dir = t.TempDir()
	s, err := newOn(machineOf(t, "127.0.0.1"), config)
	if err != nil {
		t.Fatal(err)
	}
	cleanUp(t, s.listeners.Close)
	s.loops[0].loading = false
	return s
}

// newLoopOfCalls is newScriptedLoop for calls of any kind.
func newLoopOfCalls(t testing.TB, connections, depth, keys int, call func(key int) []string) (*loop, []*conn) {
	s := newStandingServer(t, 1)
	var conns []*conn
	key := 0
	for range connections {
		var b strings.Builder
		for range depth {
			b.WriteString(encode(call(key % keys)...))
			key += 7919
		}
		conns = append(conns, s.newConn(&scripted{input: b.String()}))
	}
	return s.loops[0], conns
}

func runPass(l *loop, conns []*conn) {
	l.now = l.server.clock.Now()
	for _, c := range conns {
		l.rouse(c)
	}
	for l.pass(); l.hasTurns(); {
		l.pass()
	}
}

// TestPassAllocatesNothing: a call costs no allocation from the read of its bytes to the write of its reply.
func TestPassAllocatesNothing(t *testing.T) {
	for _, call := range []func(int) []string{throttleCall, throttleAllCall} {
		for _, depth := range []int{1, 16, 128, 600} { // the deepest takes several batches, and input has to wait
			l, conns := newLoopOfCalls(t, 50, depth, 10_000, call)
			runPass(l, conns)
			if allocated := testing.AllocsPerRun(testenv.Size(10, 50), func() { runPass(l, conns) }); allocated != 0 {
				t.Errorf("%s, depth %d: %v allocations in a pass", call(0)[0], depth, allocated)
			}
			if transport := conns[0].transport.(*scripted); transport.written == 0 || transport.closed {
				t.Errorf("%s, depth %d: %d bytes of replies, closed: %v", call(0)[0], depth, transport.written, transport.closed)
			}
		}
	}
}

// BenchmarkPass measures a call on everything but the system calls.
func BenchmarkPass(b *testing.B) { benchmarkPass(b, throttleCall, 1_000_000) }

// BenchmarkPassOfThreeLimits is BenchmarkPass for calls of three limits, on as many keys.
func BenchmarkPassOfThreeLimits(b *testing.B) { benchmarkPass(b, throttleAllCall, 1_000_000/3) }

func benchmarkPass(b *testing.B, call func(key int) []string, keys int) {
	for _, depth := range []int{1, 16, 128} {
		b.Run(fmt.Sprintf("depth=%d", depth), func(b *testing.B) {
			l, conns := newLoopOfCalls(b, 50, depth, keys, call)
			runPass(l, conns)
			b.ResetTimer()
			for range b.N {
				runPass(l, conns)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*50*depth), "ns/call")
		})
	}
}

// TestCallsAreTimedAfterTheyCame: what is read late in a pass is not decided as if it had come before the pass. Its key would be free again too
// soon.
func TestCallsAreTimedAfterTheyCame(t *testing.T) {
	s := newStage(t)
	c, _ := s.join()
	s.now = s.server.clock.Now()
	time.Sleep(time.Millisecond)
	sent := s.server.clock.Now()
	s.say(c, encode("CL.THROTTLE", "k", "0", "1", "60"))
	s.pass()
	if tat, live := s.shard.Engine().Get(s.server.shards.Key(0, []byte("k"))); !live || tat < sent+60*clock.NanosPerSecond {
		t.Errorf("the key is free %v too soon", time.Duration(sent+60*clock.NanosPerSecond-tat))
	}
}
