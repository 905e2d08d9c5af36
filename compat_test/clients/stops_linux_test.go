package clients_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// TestPlannedStops sends SIGTERM to one master after the other. Busy processes call all the time, and
// quiet ones once after each master has ended. The server must decide every call, and count it once.
// What default timeouts miss depends on the machine, so it is only logged.
func TestPlannedStops(t *testing.T) {
	testenv.SkipUnlessAll(t)
	c := startPortCluster(t)
	for name, start := range map[string]func(*testing.T) entry{
		"cluster":    func(t *testing.T) entry { return entry{address: c.master(t).Address} },
		"standalone": func(t *testing.T) entry { return entry{address: c.startBalancer(t).address} },
		"HAProxy":    c.startHAProxy,
	} {
		for _, timeouts := range testenv.Size([]string{"long"}, []string{"long", "default"}) {
			t.Run(name+"/"+timeouts, func(t *testing.T) {
				via := start(t)
				busy, quiet := startLedgers(t, "busy", via.address, timeouts), startLedgers(t, "quiet", via.address, timeouts)
				c.stopMasters(t, via, busy, quiet)
				for _, l := range append(busy, quiet...) {
					used := c.master(t).Used(t, fmt.Sprintf(l.counter, l.key))
					t.Logf("%-16s %6d calls, %6d counted, %3d undecided %v", l.name, l.calls, used, l.calls-l.decided, l.failures)
					if used < l.decided || used > l.calls || timeouts == "long" && l.decided < l.calls {
						t.Errorf("the ledger of %s does not add up", l.name)
					}
				}
			})
		}
	}
}

// An entry is the address that clients have.
type entry struct {
	address      string
	seesAllNodes func() bool // nil without health checks
}

func (c *portCluster) stopMasters(t *testing.T, via entry, busy, quiet []*ledger) {
	ctx, cancel := context.WithCancel(t.Context())
	var calling sync.WaitGroup
	defer calling.Wait()
	defer cancel()
	for _, l := range busy {
		calling.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(callPause) {
				l.call()
			}
		})
	}
	for range testenv.Size(3, 30) {
		if via.seesAllNodes != nil {
			harness.WaitFor(t, "the proxy sees all nodes", via.seesAllNodes)
		}
		master := c.master(t)
		_ = master.Client.Close() // the node would wait for this client to move
		master.Stop(syscall.SIGTERM)
		for _, l := range quiet {
			l.call()
		}
		c.start(master)
		c.awaitReady(t)
	}
}

// A ledger is what one process has seen of its checks, each of one token.
type ledger struct {
	name, key      string
	counter        string // for StoreNode.Used, with a verb for the key
	check          func(key string) error
	calls, decided int64
	failures       map[string]int
}

func (l *ledger) call() {
	l.calls++
	if err := l.check(l.key); err != nil {
		l.failures[err.Error()]++
	} else {
		l.decided++
	}
}

// startLedgers starts each library and a cellgate, and returns when they are connected.
func startLedgers(t *testing.T, pace, address, timeouts string) (ledgers []*ledger) {
	add := func(name, counter string, check func(key string) error) {
		harness.WaitFor(t, name+" is connected", func() bool { return check("other") == nil })
		ledgers = append(ledgers, &ledger{name: pace + " " + name, key: harness.NewIdentity(), counter: counter, check: check, failures: map[string]int{}})
	}
	way, config := "default", limiter.Config{URL: "redis://" + address}
	rules := strings.Replace(fmt.Sprintf(gateRules, "header"), "policy: tokens", "policy: open", 1)
	flags := []string{"--rules=" + harness.WriteGateRules(t, rules), "--store=" + config.URL}
	if timeouts == "long" {
		way, config.Timeout, flags = "check", harness.Patience, append(flags, harness.LongStoreTimeout)
	}
	for language, program := range ownPrograms(t) {
		ask := startProgram(t, address, program, way)
		add(language, "%s tokens", func(key string) error {
			_, err := ask(key)
			return err
		})
	}

	byPolicy, byRule := harness.OpenLimiterAsIs(t, config), harness.OpenLimiterAsIs(t, config)
	add("Go policy", "%s tokens", func(key string) error { return byPolicy.Check(t.Context(), key, limiter.Policy{Name: "tokens"}).Err })
	add("Go rule", "rl:{%s}:n:w/87600h 1000000000/3650d window", func(key string) error {
		return byRule.Allow(t.Context(), limiter.Limit{Name: "n", Key: key, Count: 1e9, Period: 87600 * time.Hour, Algorithm: limiter.Window}).Err
	})

	gate := harness.StartCellgate(t, flags...)
	add("cellgate", "%s open", func(key string) error {
		response, err := postToGate(gate, "/check", key)
		if err != nil {
			return err
		}
		if !strings.Contains(response.Header.Get("RateLimit"), ";r=") { // only the store knows what remains
			return errors.New("failed open")
		}
		return nil
	})
	return ledgers
}

// startHAProxy runs the shipped file in front of the nodes, with a page of statistics.
func (c *portCluster) startHAProxy(t *testing.T) entry {
	address, path := testenv.Address(testenv.FreePort(t)), filepath.Join(t.TempDir(), "haproxy.cfg")
	pairs := []string{"127.0.0.1:6400", address}
	for i, n := range c.nodes {
		pairs = append(pairs, fmt.Sprintf("10.0.0.%d:6380 port 9121", i+1), fmt.Sprint(testenv.Address(n.standalonePort), " port ", n.metricsPort))
	}
	shipped, err := os.ReadFile("../../deploy/haproxy.cfg")
	text := strings.NewReplacer(pairs...).Replace(string(shipped))
	if err != nil || strings.Contains(text, "10.0.0.") {
		t.Fatalf("an address is not replaced: %v\n%s", err, text)
	}
	stats := testenv.Address(testenv.FreePort(t))
	harness.WriteText(t, path, text+"listen stats\n bind "+stats+"\n mode http\n stats uri /\n")
	proxy := testenv.CommandContext(t.Context(), realredis.Tool(t, "haproxy"), "-f", path)
	if err := proxy.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = proxy.Wait() })
	isUp := regexp.MustCompile(`(?m)^cellserver,node.*,UP,.*L7OK`)
	return entry{address, func() bool {
		_, page := harness.AskGate(http.MethodGet, "http://"+stats+"/;csv", "")
		return len(isUp.FindAllString(page, -1)) == clusterSize
	}}
}
