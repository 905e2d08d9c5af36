package clients_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// podCallPause keeps dozens of callers from using up the machine.
var podCallPause = testenv.Size(20*time.Millisecond, 100*time.Millisecond)

// A service is one of the chart's two Services.
type service struct {
	name      string
	route     route
	isCluster bool
}

// services are in the order of the columns in the manual's table.
var services = []service{{"cellserver-standalone", toStandalonePort, false}, {"cellserver", toOrdinaryPort, true}}

// A kubernetesRun has two instances of each application, each of which knows only a Service's address.
type kubernetesRun struct {
	*portCluster
	busy []*caller // call during each event
	idle []*caller // make no call until the event is over
}

// TestKubernetesEvents wants the server to decide calls again after each event, without a restart of the
// application. Our libraries and cellgate have their default settings, and stock clients those of the manual.
func TestKubernetesEvents(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	r := &kubernetesRun{portCluster: newPodCluster(t)}
	nodes := r.fromMaster(t)
	r.listOnly(nodes[1])
	for i, s := range services {
		r.addOwn(t, s)
		for _, row := range tableRows(t, clientsPage, "On Kubernetes", 4) {
			for client := range strings.SplitSeq(row[0], ", ") {
				if row[1+i] == "Yes" {
					r.addStock(t, s, strings.Fields(client)[0])
				}
			}
		}
	}
	step(t, "start", func(t *testing.T) { startLoad(t, slices.Concat(r.busy, r.idle)) })

	// Only one node is listed before each loss, so that every connection through a Service leads to the lost one.
	step(t, "lost replica", func(t *testing.T) {
		r.loseMachine(t, nodes[1], func() { r.listOnly(nodes[0]) })
	})
	step(t, "lost master", func(t *testing.T) {
		r.loseMachine(t, nodes[0], func() {
			awaitTakeover(t, nodes[1:]) // meanwhile new connections hang too, since a Service is slow to notice
			r.listOnly(nodes[1:]...)
		})
	})
	step(t, "rollout", func(t *testing.T) {
		r.wantRecovery(t, func() {
			for _, n := range slices.Backward(r.nodes) {
				r.replacePods(t, n)
			}
		})
	})
	step(t, "restart of all pods", func(t *testing.T) {
		r.wantRecovery(t, func() { r.replacePods(t, r.nodes...) })
	})
}

// wantRecovery waits until the server decides the calls of all instances after an event.
func (r *kubernetesRun) wantRecovery(t *testing.T, event func()) {
	busy := startLoad(t, r.busy)
	event()
	idle := beginLoad(t, r.idle)
	(&load{tallies: slices.Concat(busy.tallies, idle.tallies)}).awaitDecisions(t)
	busy.stop()
	idle.stop()
}

// loseMachine freezes a node, whose connections stay open, until all instances work without it.
func (r *kubernetesRun) loseMachine(t *testing.T, lost *portNode, unlist func()) {
	r.wantRecovery(t, func() {
		lost.Suspend(t)
		unlist()
	})
	lost.Resume(t)
	r.awaitReady(t)
}

// add starts both instances of an application. start sets the call of a caller who has its own Service.
func (r *kubernetesRun) add(t *testing.T, s service, name string, bound errorBound, start func(*caller)) {
	for pace, callers := range map[string]*[]*caller{"busy": &r.busy, "idle": &r.idle} {
		each := &caller{
			name: fmt.Sprintf("%s at %s, %s", name, s.name, pace),
			via:  r.startBalancerWith(t, s.route), errors: bound, pause: podCallPause,
		}
		start(each)
		*callers = append(*callers, each)
	}
}

// addOwn adds our libraries and cellgate.
func (r *kubernetesRun) addOwn(t *testing.T, s service) {
	for language, program := range ownPrograms(t) {
		r.add(t, s, language, unbounded, func(c *caller) {
			c.call = startProgram(t, c.via.address, program, "default", "app:app-secret")
		})
	}
	r.add(t, s, "Go", unbounded, func(c *caller) {
		c.call = checkWith(t, harness.OpenLimiterAsIs(t, limiter.Config{URL: "redis://app:app-secret@" + c.via.address}))
	})
	r.add(t, s, "cellgate", unbounded, func(c *caller) {
		startGate(t, c, "/check", "header", allowedByStore, "--store=redis://cellgate:cellgate-secret@"+c.via.address)
	})
}

// addStock adds a client with the code from the manual's table, or the example to which the table points.
func (r *kubernetesRun) addStock(t *testing.T, s service, library string) {
	// Level all has the clients that start quickly, and that need more than a timeout.
	if !testenv.Heavy() && !slices.Contains([]string{"redis-py", "ioredis", "node-redis"}, library) {
		return
	}
	examples := map[string]example{"Spring": springBootExample(), "redis-rs": rustExample()}
	if !s.isCluster {
		examples = map[string]example{"phpredis": phpExample(), "redis-rb": rubyExample()}
	}
	if e, ok := examples[library]; ok {
		r.addExample(t, s, e)
		return
	}
	extension, ok := map[string]string{
		"go-redis": ".go", "rueidis": ".go", "redis-py": ".py", "ioredis": ".cjs", "node-redis": ".cjs",
		"Jedis": ".java", "Lettuce": ".java", "phpredis": ".php",
	}[library]
	if !ok {
		t.Fatalf("%s promises that %s recovers at %s, and no program tests that", clientsPage, library, s.name)
	}
	row := clientTable(t)[library]
	prefix, settings := "standalone-", row.standaloneSettings
	if s.isCluster {
		prefix, settings = "failover-", row.settings
	}
	program := tableProgram(t, prefix+library+extension, row.send, settings)
	r.add(t, s, library, noErrors, func(c *caller) {
		c.call = startProgram(t, c.via.address, program, c.via.address)
		_, _ = c.call("warm-up") // one program at a time, since some give up if their first connection is slow
	})
}

// addExample adds a web application. It lets requests pass after an error, so only a refusal shows that the server has decided.
func (r *kubernetesRun) addExample(t *testing.T, s service, e example) {
	blocked := newCaller()
	harness.Throttle(t, r.master(t).Client, "api:"+blocked, exampleBurst-1, 1, examplePeriod, exampleBurst)
	address := r.startBalancerWith(t, s.route).address // for both instances
	to := exampleAddresses{standalone: address, nodes: []string{address}}
	command := e.connect(e.build(t, e.copyFiles(t, to)), to)
	r.add(t, s, "examples/"+e.folder, noErrors, func(c *caller) {
		a := startApplication(t, command, usualLaunch())
		a.awaitAnswer(t, blocked)
		c.call = func(string) (int64, error) {
			if got := a.get(blocked); got.status != http.StatusTooManyRequests {
				return 0, fmt.Errorf("got status %d and error %v, want 429", got.status, got.err)
			}
			return 1, nil
		}
	})
}
