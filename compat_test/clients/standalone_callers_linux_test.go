package clients_test

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// A caller is an application with one address, which makes one call at a time.
type caller struct {
	name   string
	via    *balancer
	errors errorBound
	pause  time.Duration // between two calls of a load, if it is more than callPause
	// call returns the tokens that must count, and an error if the server has not decided.
	call func(key string) (tokens int64, err error)
	// used returns the tokens that have counted.
	used func(t *testing.T, key string) int64
}

// An errorBound says how many errors a planned change may cause.
type errorBound int

const (
	noErrors errorBound = iota
	onePerClose
	unbounded // the caller's timeout is shorter than a pause of a busy machine
)

// startProgram runs a program that answers each line with a number of tokens, and perhaps an error.
func startProgram(t *testing.T, address string, program []string, arguments ...string) (ask func(line string) (int64, error)) {
	command := testenv.CommandContext(t.Context(), program[0], slices.Concat(program[1:], arguments)...)
	host, port, _ := net.SplitHostPort(address)
	var log strings.Builder
	command.Env, command.Stderr = append(os.Environ(), "CELLSERVER_HOST="+host, "CELLSERVER_PORT="+port), &log
	in, inErr := command.StdinPipe()
	out, outErr := command.StdoutPipe()
	if err := errors.Join(inErr, outErr, command.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := command.Wait(); t.Failed() && log.Len() > 0 {
			t.Logf("%v ended with %v:\n%.3000s", command, err, &log)
		}
	})
	answers := bufio.NewScanner(out)
	return func(line string) (int64, error) {
		defer time.AfterFunc(harness.Patience, func() { _ = command.Process.Kill() }).Stop()
		fmt.Fprintln(in, line)
		if !answers.Scan() {
			return 0, errNoAnswer
		}
		digits, failure, _ := strings.Cut(answers.Text(), " ")
		tokens, err := strconv.ParseInt(digits, 10, 64)
		if failure != "" {
			err = errors.New(failure)
		}
		return tokens, err
	}
}

var errNoAnswer = errors.New("the program has ended or hangs")

// stockBurst outlasts the longest run. The programs get a token back only after an hour.
const stockBurst = 999_999

// programOf builds the program that uses a library.
func programOf(t *testing.T, name string) []string {
	for _, l := range languages {
		if slices.ContainsFunc(l.libraries, func(each library) bool { return each.name == name }) {
			return l.program(t)
		}
	}
	t.Fatalf("no program uses %s", name)
	return nil
}

// A stockClient is somebody else's library with its default settings.
type stockClient struct {
	caller
	ask func(line string) (int64, error)
}

func (c *portCluster) startStockClient(t *testing.T, name string, bound errorBound) *stockClient {
	s := &stockClient{caller: caller{name: name, via: c.startBalancer(t), errors: bound}}
	library, _, _ := strings.Cut(name, "/") // a constructor may follow
	program := programOf(t, library)
	if name == "phpredis" { // it sometimes waits out this timeout of 60 s, as README.md says
		program = slices.Insert(program, 1, "-d", "default_socket_timeout=3")
	}
	s.ask = startProgram(t, s.via.address, program, name, "calls")
	s.call = func(key string) (int64, error) { return s.send("single", key, 1) }
	s.used = c.stockUsed
	return s
}

func (c *portCluster) stockUsed(t *testing.T, key string) int64 {
	reply := harness.Throttle(t, c.master(t).Client, key, stockBurst, 1, 3600, 0)
	return reply[1] - reply[2]
}

func (s *stockClient) send(way, key string, calls int) (allowed int64, err error) {
	return s.ask(fmt.Sprintf("%s %s %d %d", way, key, stockBurst, calls))
}

// ownCaller returns a caller of the policy "tokens", without its call.
func (c *portCluster) ownCaller(t *testing.T, name string, bound errorBound) *caller {
	used := func(t *testing.T, key string) int64 { return c.master(t).Used(t, key+" tokens") }
	return &caller{name: name, via: c.startBalancer(t), errors: bound, used: used}
}

// ownPrograms returns the programs that use our packages, by language.
func ownPrograms(t *testing.T) map[string][]string {
	python := []string{"env", "PYTHONPATH=../../clients/python/src", programOf(t, "redis-py")[0], "-B", "python/own.py"}
	return map[string][]string{"Python": python, "Node": harness.NodeProgram(t, "node/own.cjs")}
}

// startLibraries starts each of our libraries twice. Checks get a long timeout, since one that times
// out may count. Reservations must be exact with one of 100 ms too. But one that was never sent becomes
// a plain charge, which a closed connection can lose. The library must then report it as dropped. A
// dropped settlement would be a refund, and is not excused.
func (c *portCluster) startLibraries(t *testing.T) (callers []*caller) {
	for language, program := range ownPrograms(t) {
		for way, bound := range map[string]errorBound{"check": noErrors, "reserve": unbounded} {
			each := c.ownCaller(t, language+" "+way, bound)
			each.call = startProgram(t, each.via.address, program, way)
			callers = append(callers, each)
		}
	}

	checks := c.ownCaller(t, "Go check", noErrors)
	patient := harness.OpenLimiter(t, limiter.Config{URL: "redis://" + checks.via.address})
	checks.call = checkWith(t, patient)

	reserves := c.ownCaller(t, "Go reserve", unbounded)
	usual := harness.OpenLimiter(t, limiter.Config{URL: "redis://" + reserves.via.address, Timeout: 100 * time.Millisecond})
	reserves.call = func(key string) (int64, error) {
		r := usual.Reserve(t.Context(), key, limiter.Policy{Name: "tokens", Cost: 20})
		defer r.Settle()
		if !r.Allowed {
			return 0, r.Err
		}
		r.Add(7)
		return 7 - usual.ChargesDropped.Swap(0), r.Err
	}
	return append(callers, checks, reserves)
}

// checkWith returns a caller's call that takes one token of the policy "tokens".
func checkWith(t *testing.T, l *harness.WatchedLimiter) func(key string) (int64, error) {
	return func(key string) (int64, error) {
		if d := l.Check(t.Context(), key, limiter.Policy{Name: "tokens"}); d.Err != nil || !d.Allowed {
			return 0, d.Err
		}
		return 1, nil
	}
}

const gateRules = `
domain: api
descriptors:
  - key: customer
    metadata: {cellserver: {policy: tokens}}
check:
  descriptors:
    - entries: [{key: customer, header: X-Customer}]
      cost: %s
`

// startGates starts a cellgate that checks and one that charges.
func (c *portCluster) startGates(t *testing.T) []*caller {
	checks, charges := c.ownCaller(t, "cellgate check", noErrors), c.ownCaller(t, "cellgate charge", onePerClose)
	startGate(t, checks, "/check", "header", allowedByStore, "--store=redis://"+checks.via.address, harness.LongStoreTimeout)
	startGate(t, charges, "/charge", "response", func(g *harness.Gate, sent int64) int64 {
		return sent - int64(g.Metric("cellgate_charges_dropped_total"))
	}, "--store=redis://"+charges.via.address, harness.LongStoreTimeout)
	return []*caller{checks, charges}
}

func allowedByStore(g *harness.Gate, _ int64) int64 {
	return int64(g.Metric(`cellgate_decisions_total{result="allowed",source="store"`))
}

// startGate sets the caller's call. The response does not show a failure of the store, so count
// reads from the metrics how many of the requests so far must have counted.
func startGate(t *testing.T, c *caller, route, cost string, count func(g *harness.Gate, sent int64) int64, flags ...string) {
	rules := harness.WriteGateRules(t, fmt.Sprintf(gateRules, cost))
	g := harness.StartCellgate(t, append(flags, "--rules="+rules)...)
	var sent, counted int64
	c.call = func(key string) (int64, error) {
		response, err := postToGate(g, route, key)
		if err != nil {
			return 0, err
		}
		sent++
		before := counted
		if counted = count(g, sent); counted != before+1 {
			return counted - before, fmt.Errorf("%s without the store", response.Status)
		}
		return 1, nil
	}
}

// postToGate sends a request of one token under gateRules. The response's body is closed.
func postToGate(g *harness.Gate, route, key string) (*http.Response, error) {
	request, _ := http.NewRequest(http.MethodPost, "http://"+g.HTTP+route, nil)
	request.Header = http.Header{"X-Customer": {key}, "X-Cellgate-Cost": {"1"}}
	response, err := harness.GateHTTP.Do(request)
	if err == nil {
		response.Body.Close()
	}
	return response, err
}
