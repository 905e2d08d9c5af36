package upgrade

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// timeout only ends a test that hangs.
const timeout = time.Minute

func TestMain(m *testing.M) {
	testenv.SetParallel(8)
	// Each event loop holds a processor, and a server counts only its own loops. The variable keeps
	// the first server from lowering the number again.
	os.Setenv("GOMAXPROCS", "64")
	runtime.GOMAXPROCS(64)
	testenv.Main(m)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func waitFor(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(timeout); !done(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// start runs this version of the server in dir until the test ends.
func start(t *testing.T, dir string, port int, args ...string) *client {
	t.Helper()
	testenv.AvoidMidnight(t)
	config := config.Default()
	args = append(args, "--dir", dir, "--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--logfile", "log")
	check(t, config.Load(args, nil))
	check(t, config.Validate())
	s, err := server.New(config)
	check(t, err)
	served := make(chan error, 1)
	go func() { served <- s.Serve() }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Error(err)
		}
		if err := <-served; !errors.Is(err, server.ErrServerClosed) {
			t.Error(err)
		}
		if t.Failed() {
			log, _ := os.ReadFile(config.Path(config.LogFile))
			t.Logf("the server's log:\n%s", log)
		}
	})
	return connect(t, port)
}

// startBinary runs a release's server in dir until the test ends.
func startBinary(t *testing.T, binary, dir, args string) *client {
	testenv.AvoidMidnight(t)
	port := testenv.FreePort(t)
	cmd := testenv.Command(binary, strings.Fields(fmt.Sprint(args, " --save --shards 2 --bind 127.0.0.1 --port ", port))...)
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	check(t, cmd.Start())
	interrupt := sync.OnceFunc(func() { check(t, cmd.Process.Signal(os.Interrupt)) })
	t.Cleanup(func() {
		interrupt()
		check(t, cmd.Wait())
	})
	c := connect(t, port)
	c.interrupt = interrupt
	return c
}

type client struct {
	t    *testing.T
	conn *respclient.Conn
	port string

	interrupt func() // asks a release's binary to stop
}

// connect waits until a server has loaded its files.
func connect(t *testing.T, port int) *client {
	t.Helper()
	c := &client{t: t, port: strconv.Itoa(port)}
	waitFor(t, "the server to listen", func() bool {
		var err error
		c.conn, err = respclient.Dial(t.Context(), testenv.Address(port))
		return err == nil
	})
	t.Cleanup(func() { c.conn.Close() })
	waitFor(t, "the server to load", func() bool { return !strings.HasPrefix(c.try("DBSIZE").Text, "LOADING") })
	return c
}

// try returns the reply to a command, which may be an error.
func (c *client) try(words ...string) respclient.Reply {
	c.t.Helper()
	check(c.t, c.conn.SetDeadline(time.Now().Add(timeout)))
	reply, err := c.conn.Do(words...)
	check(c.t, err)
	return reply
}

// do returns the reply to a command that must succeed.
func (c *client) do(words ...string) respclient.Reply {
	c.t.Helper()
	reply := c.try(words...)
	if err := reply.Err(); err != nil {
		c.t.Fatalf("%q: %v", words, err)
	}
	return reply
}

// await repeats a command until its reply contains a text.
func (c *client) await(text string, words ...string) {
	c.t.Helper()
	waitFor(c.t, text, func() bool { return strings.Contains(c.try(words...).Text, text) })
}
