package server

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/consensus/boottime"
	"github.com/cellserver/cellserver/internal/netio"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// patience is how long a test waits for what must come.
const patience = time.Minute

// heavy asks for the sizes and durations that the product is meant for.
var heavy = testenv.Heavy()

func TestMain(m *testing.M) {
	testenv.SetParallel(testenv.Size(10, 3)) // short tests mostly wait, long ones compute
	boottime.FollowFakeTime()
	process.CPUs = 1 << 10 // every loop gets clients, as on a large machine
	// One test's maxmemory would have the collector run without a pause for all of them.
	process.SetHeapLimit = func(int64) int64 { return 0 }
	testenv.Main(m)
}

// parallel is t.Parallel for tests that start servers. A loop keeps its processor while it waits, so
// the loops of all tests need one each. Tests that look at the heap, the environment or anything
// else that the process has only once must not call it.
func parallel(t *testing.T) {
	t.Parallel()
	raiseProcessors()
}

var raiseProcessors = sync.OnceFunc(func() { process.SetProcessors(4 * testenv.Parallel()) })

// cleanUp is t.Cleanup for a function that refers to a server. Package testing keeps the functions of a parallel test until
// all tests have ended, and a thousand stopped servers take over a gigabyte.
func cleanUp(t testing.TB, do func()) {
	t.Cleanup(func() {
		do()
		do = nil
	})
}

// startServer starts a server on a free port of loopback, waits until it has loaded its data, and stops it when the test
// ends. It is frozen at frozenTime, so no key expires because the machine is slow.
func startServer(t testing.TB, configure func(*Config)) *Server {
	t.Helper()
	return startFrozenServer(t, frozenTime(t), configure)
}

var frozenTimes sync.Map // by test

// frozenTime returns the instant at which a test first asked for it, so that all its servers agree.
func frozenTime(t testing.TB) time.Time {
	testenv.AvoidMidnight(t)
	at, _ := frozenTimes.LoadOrStore(t, time.Now())
	return at.(time.Time)
}

// startRealTimeServer is startServer for a test in which time has to pass for keys.
func startRealTimeServer(t testing.TB, configure func(*Config)) *Server {
	t.Helper()
	testenv.AvoidMidnight(t)
	s := newServer(t, configure)
	serveLoaded(t, s)
	return s
}

// startFrozenServer starts a server that decides every call at the given instant. An engine's time
// never goes back, so it stands still while the server's clock is behind it.
func startFrozenServer(t testing.TB, at time.Time, configure func(*Config)) *Server {
	t.Helper()
	s := newServer(t, configure)
	s.clock.Start(time.Until(at.AddDate(0, 0, -1)))
	serveLoaded(t, s)
	setTime(s, at)
	return s
}

// isFrozen reports whether a server's clock is still as far behind as startFrozenServer has set it.
func isFrozen(s *Server) bool { return time.Since(time.Unix(0, s.clock.Now())) > 12*time.Hour }

// setTime moves the time of a frozen server forward.
func setTime(s *Server, at time.Time) { s.TestHooks().SetTime(at) }

// newServer makes a server on a free port of loopback.
func newServer(t testing.TB, configure func(*Config)) *Server {
	t.Helper()
	return newServerOn(t, vfs.OS{}, configure)
}

func newServerOn(t testing.TB, disk vfs.FS, configure func(*Config)) *Server {
	t.Helper()
	config := config.Default()
	config.Bind = []string{"127.0.0.1"}
	config.Port = testenv.FreePort(t)
	config.Dir = t.TempDir()
	config.ClusterEnabled = isThroughRelay(t)
	if configure != nil {
		configure(&config)
	}
	if err := config.Validate(); err != nil {
		t.Fatal(err)
	}
	m := machineOf(t, ipOf(&config))
	m.disk = disk
	var s *Server
	var err error
	// After a restart, a child that another test has just forked may still hold the old listener.
	eventually(t, "the port is free", func() bool {
		s, err = newOn(m, config)
		return err == nil || !strings.Contains(err.Error(), "already in use")
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// stopServer ends a server cleanly, before the test does.
func stopServer(t testing.TB, s *Server) {
	t.Helper()
	if err := s.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// serve runs a server and stops it when the test ends.
func serve(t testing.TB, s *Server) {
	t.Helper()
	served := make(chan error, 1)
	go func() { served <- s.Serve() }()
	cleanUp(t, func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Error("shutdown:", err)
		}
		if err := <-served; err != ErrServerClosed {
			t.Error("served:", err)
		}
	})
}

// serveLoaded is serve, and waits until the server has loaded its data.
func serveLoaded(t testing.TB, s *Server) {
	t.Helper()
	serve(t, s)
	eventually(t, "the data is loaded", func() bool { return !s.store.IsLoading() })
	if isThroughRelay(t) {
		startRelay(t, s)
	}
}

// startFails runs a server that cannot load its data, and returns why.
func startFails(t testing.TB, config Config) error {
	t.Helper()
	config.Port = testenv.FreePort(t)
	s, err := newOn(machineOf(t, ipOf(&config)), config)
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- s.Serve() }()
	select {
	case err := <-served:
		return err
	case <-time.After(patience):
		t.Fatal("the server serves")
	}
	return nil
}

// everySetting runs a test on every front end, with one shard and with several. The default level has
// only the system's own front end with several shards. The tests in fake time use the portable one.
func everySetting(t *testing.T, test func(t *testing.T, configure func(*Config))) {
	for _, frontEnd := range netio.FrontEnds() {
		for _, shards := range []int{1, 4} {
			t.Run(fmt.Sprintf("%s/shards=%d", frontEnd, shards), func(t *testing.T) {
				if isOwn := len(netio.FrontEnds()) == 1 || frontEnd != netio.Goroutines; !isOwn || shards == 1 {
					testenv.SkipUnlessAll(t)
				}
				test(t, func(c *Config) { c.IO, c.Shards = frontEnd, shards })
			})
		}
	}
}

// A client talks to a server, or to anything that speaks RESP.
type client struct {
	t testing.TB
	testenv.PatientConn
	in *bufio.Reader
}

func newClient(t testing.TB, conn net.Conn) *client {
	c := &client{t: t}
	c.Conn, c.in = conn, bufio.NewReader(c)
	return c
}

func dial(t testing.TB, s *Server) *client {
	t.Helper()
	if address, found := relayAddresses.Load(s); found {
		return dialTo(t, "tcp", address.(string))
	}
	return dialTo(t, "tcp", fmt.Sprintf("%s:%d", ipOf(s.config()), s.config().Port))
}

// ipOf returns the loopback address at which a server is reached.
func ipOf(c *Config) string {
	if ip := firstAddress(c.Bind); ip.IsLoopback() {
		return ip.String()
	}
	return "127.0.0.1"
}

func dialTo(t testing.TB, network, address string) *client {
	t.Helper()
	nc, err := dialerOf(t)(context.Background(), network, address)
	if err != nil {
		t.Fatal(err)
	}
	cleanUp(t, func() { nc.Close() })
	return newClient(t, nc)
}

// dialerOf returns net.Dialer's DialContext for the test's network.
func dialerOf(t testing.TB) func(ctx context.Context, network, address string) (net.Conn, error) {
	n := fakeNetworkOf(t)
	if n == nil {
		return new(net.Dialer).DialContext
	}
	return func(ctx context.Context, _, address string) (net.Conn, error) {
		return n.NewHost("127.0.0.1").Dial(ctx, "", address)
	}
}

// listenOnLoopback listens on a free port of the test's network.
func listenOnLoopback(t testing.TB) (net.Listener, error) {
	return machineOf(t, "127.0.0.1").network.Listen("127.0.0.1", 0, 128)
}

func (c *client) send(bytes string) {
	c.t.Helper()
	if _, err := io.WriteString(c, bytes); err != nil {
		c.t.Fatal("send:", err)
	}
}

// do sends one command and returns the reply as reply does.
func (c *client) do(words ...string) string {
	c.t.Helper()
	c.send(encode(words...))
	return c.reply()
}

// run is do for a command written as one line.
func (c *client) run(line string) string {
	c.t.Helper()
	return c.do(strings.Fields(line)...)
}

var encode = respclient.Encode

// reply reads one reply and returns it as text: 7, OK, "bulk", nil, -ERR text, [array of], {map: of}, ~[set of], >[push of].
func (c *client) reply() string {
	c.t.Helper()
	return c.read().String()
}

// read reads one reply.
func (c *client) read() respclient.Reply {
	reply, err := respclient.Read(c.in)
	if err != nil {
		c.t.Helper()
		c.t.Fatal("reply:", err)
	}
	return reply
}

// closed fails the test unless the server has closed the connection without a further reply.
func (c *client) closed() {
	c.t.Helper()
	rest, err := io.ReadAll(c.in)
	if timeout, isTimeout := err.(net.Error); isTimeout && timeout.Timeout() {
		c.t.Error("the connection is still open")
	}
	if len(rest) > 0 {
		c.t.Errorf("got %.200q before the end", rest)
	}
}

// readReply reads one reply and returns it as Reply.String does.
func readReply(in *bufio.Reader) (string, error) {
	reply, err := respclient.Read(in)
	return reply.String(), err
}

// eventually waits until the condition holds.
func eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !condition(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("still not so: ", what)
		}
	}
}
