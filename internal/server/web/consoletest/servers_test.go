package consoletest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/server"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// root is the repository's top folder.
const root = "../../../../"

func TestMain(m *testing.M) {
	testenv.SetParallel(3) // each test may have a browser, and more of those starve the servers
	m.Run()
}

// A loop keeps its processor while it waits, so the loops of all tests need one each.
var raiseProcessors = sync.OnceFunc(func() { process.SetProcessors(4 * testenv.Parallel()) })

type Config = server.Config

// A testServer runs until its test ends.
type testServer struct {
	*server.Server
	config *Config // as at the start
	hooks  server.TestHooks
}

func address(s *testServer) string { return testenv.Address(s.config.Port) }

var frozenTimes sync.Map // by test

// frozenTime returns the instant at which a test first asked for it, so that all its servers agree.
// It cannot be a fixed date, since the console reads the machine's clock.
func frozenTime(t *testing.T) time.Time {
	testenv.AvoidMidnight(t)
	at, _ := frozenTimes.LoadOrStore(t, time.Now())
	return at.(time.Time)
}

// startServer starts a server that decides every call at frozenTime.
func startServer(t *testing.T, configure func(*Config)) *testServer {
	t.Helper()
	return startFrozenServer(t, frozenTime(t), configure)
}

// startFrozenServer starts a server that decides every call at the given instant.
func startFrozenServer(t *testing.T, at time.Time, configure func(*Config)) *testServer {
	t.Helper()
	raiseProcessors()
	config := unittest.Config(t, "bind 127.0.0.1", fmt.Sprint("port ", testenv.FreePort(t)))
	config.LogFile = testenv.LogFile(t)
	configure(config)
	if err := config.Validate(); err != nil {
		t.Fatal(err)
	}
	s := &testServer{config: config}
	var err error
	// After a restart, a child that another test has just forked may still hold the old listener.
	eventually(t, "the port is free", func() bool {
		s.Server, err = server.New(*config)
		return err == nil || !strings.Contains(err.Error(), "already in use")
	})
	if err != nil {
		t.Fatal(err)
	}
	s.hooks = s.TestHooks()
	s.hooks.Clock.Start(time.Until(at.AddDate(0, 0, -1)))
	served := make(chan error, 1)
	go func() { served <- s.Serve() }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Error("shutdown:", err)
		}
		if err := <-served; err != server.ErrServerClosed {
			t.Error("served:", err)
		}
	})
	awaitInfo(t, s, "loading:0")
	s.hooks.SetTime(at)
	return s
}

// follows makes a server a replica, and waits until it has its master's keys.
func follows(t *testing.T, s *testServer, master string) {
	t.Helper()
	dial(t, s).expect("REPLICAOF "+strings.Replace(master, ":", " ", 1), "OK")
	awaitInfo(t, s, "master_link_status:up")
}

// startCluster starts masters that share the slots in order, and then replicas of each in turn. The
// node timeout is long, so that no node seems to have failed on a busy machine.
func startCluster(t *testing.T, masters, replicas int, configure func(*Config)) (nodes []*testServer) {
	t.Helper()
	for i := range masters + replicas {
		nodes = append(nodes, startServer(t, func(c *Config) {
			c.ClusterEnabled, c.ClusterNodeTimeoutMillis, c.Shards, c.Save = true, 60_000, 1, nil
			configure(c)
		}))
		c := dial(t, nodes[i])
		if i < masters {
			c.expect(fmt.Sprintf("CLUSTER ADDSLOTSRANGE %d %d", slot.Count*i/masters, slot.Count*(i+1)/masters-1), "OK")
		}
		if i > 0 {
			c.expect(fmt.Sprintf("CLUSTER MEET 127.0.0.1 %d", nodes[0].config.Port), "OK")
		}
		if i >= masters {
			c.expect("CLUSTER REPLICATE "+idsOf(nodes)[i%masters], "OK")
			awaitInfo(t, nodes[i], "master_link_status:up")
		}
	}
	for _, s := range nodes {
		eventually(t, "all nodes know the same", func() bool {
			view := s.hooks.View()
			return len(view.Nodes()) == len(nodes) && !view.IsDown
		})
	}
	return nodes
}

func idsOf(nodes []*testServer) (ids []string) {
	for _, s := range nodes {
		ids = append(ids, s.hooks.View().Self.ID)
	}
	return ids
}

// withMetrics configures the port that has the console.
func withMetrics(t *testing.T) func(*Config) {
	return func(c *Config) { c.MetricsPort, c.MetricsBind = testenv.FreePort(t), []string{"127.0.0.1"} }
}

// policyFileWith configures a policy file with this content, and whatever else is given.
func policyFileWith(t *testing.T, content string, configure ...func(*Config)) func(*Config) {
	path := filepath.Join(t.TempDir(), "policies.conf")
	replaceFile(t, path, content)
	return func(c *Config) {
		c.PolicyFile = path
		for _, each := range configure {
			each(c)
		}
	}
}

// replaceFile writes a file in one step, so that a server never reads half of it.
func replaceFile(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path+".new", []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}
