package compat_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testenv"
)

// longStoreTimeout is the flag that keeps a slow machine from being taken for a failed store.
const longStoreTimeout = "--store-timeout=1m"

// cellgateBinary returns the path of cellgate, built once.
func cellgateBinary(t testing.TB) string {
	t.Helper()
	return testenv.Program(t, "cellgate")
}

// A gateProcess is a cellgate, or another program that takes envoyproxy/ratelimit's variables.
type gateProcess struct {
	t                 testing.TB
	command           *exec.Cmd
	http, grpc, debug string // host:port
	ended             chan struct{}

	mu     sync.Mutex
	output strings.Builder // stdout and stderr
}

// startCellgate starts cellgate on free ports of loopback and waits until it is ready. It is killed
// when the test ends, and its log is shown if the test has failed.
func startCellgate(t testing.TB, flags ...string) *gateProcess {
	t.Helper()
	return startCellgateWithEnv(t, nil, flags...)
}

var gateReadyLine = regexp.MustCompile(`msg=ready http=(\S+) grpc=(\S+) debug=(\S+).*\n`)

// startCellgateWithEnv is startCellgate with variables, each NAME=value.
func startCellgateWithEnv(t testing.TB, environment []string, flags ...string) *gateProcess {
	t.Helper()
	g := launchGate(t, cellgateBinary(t), environment, flags...)
	waitFor(t, "cellgate is ready or has ended", func() bool {
		return g.hasEnded() || gateReadyLine.MatchString(g.log())
	})
	addresses := gateReadyLine.FindStringSubmatch(g.log())
	if addresses == nil {
		t.Fatalf("cellgate does not start: %v", g.command.ProcessState)
	}
	g.http, g.grpc, g.debug = addresses[1], addresses[2], addresses[3]
	return g
}

// launchGate starts a program without waiting for it. Its environment has free ports of loopback,
// the given variables, which may replace those, and nothing of the test's own.
func launchGate(t testing.TB, program string, environment []string, flags ...string) *gateProcess {
	t.Helper()
	g := &gateProcess{t: t, command: testenv.Command(program, flags...), ended: make(chan struct{})}
	for prefix, address := range map[string]*string{"": &g.http, "GRPC_": &g.grpc, "DEBUG_": &g.debug} {
		port := testenv.FreePort(t)
		*address = testenv.Address(port)
		g.command.Env = append(g.command.Env, prefix+"HOST=127.0.0.1", fmt.Sprint(prefix, "PORT=", port))
	}
	g.command.Env = append(g.command.Env, environment...)
	g.command.Stdout, g.command.Stderr = g, g
	if err := g.command.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = g.command.Wait() // ProcessState tells how it ended
		close(g.ended)
	}()
	t.Cleanup(func() {
		g.kill()
		if t.Failed() {
			t.Logf("log of %s:\n%s", filepath.Base(program), g.log())
		}
	})
	return g
}

func (g *gateProcess) Write(text []byte) (int, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.output.Write(text)
}

// log returns all that the process has written so far.
func (g *gateProcess) log() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.output.String()
}

// logs waits until the process has logged a text.
func (g *gateProcess) logs(text string) {
	g.t.Helper()
	waitFor(g.t, "cellgate logs "+text, func() bool { return strings.Contains(g.log(), text) })
}

func (g *gateProcess) hasEnded() bool {
	select {
	case <-g.ended:
		return true
	default:
		return false
	}
}

// kill ends the process without warning.
func (g *gateProcess) kill() {
	_ = g.command.Process.Kill() // fails only where it has ended
	<-g.ended
}

// signal sends a signal, which Windows cannot.
func (g *gateProcess) signal(signal os.Signal) {
	g.t.Helper()
	if runtime.GOOS == "windows" {
		g.t.Skip("Windows has no signals")
	}
	if err := g.command.Process.Signal(signal); err != nil {
		g.t.Fatal(err)
	}
}

// exitCode waits until the process ends by itself.
func (g *gateProcess) exitCode() int {
	g.t.Helper()
	select {
	case <-g.ended:
	case <-time.After(patience):
		g.t.Fatalf("cellgate does not end within %v", patience)
	}
	return g.command.ProcessState.ExitCode()
}

// gateHTTP keeps no connections, so that none outlives a process whose port is used again.
var gateHTTP = &http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}

// askGate sends a request and returns the status and the body, or 0 and the error's text.
func askGate(method, url, body string) (status int, reply string) {
	request, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	response, err := gateHTTP.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, string(text)
}

// health returns the status of /healthcheck, or 0 if there is no answer.
func (g *gateProcess) health() int {
	status, _ := askGate(http.MethodGet, "http://"+g.http+"/healthcheck", "")
	return status
}

// debugPage returns a page of the debug port.
func (g *gateProcess) debugPage(path string) string {
	g.t.Helper()
	status, text := askGate(http.MethodGet, "http://"+g.debug+path, "")
	if status != http.StatusOK {
		g.t.Fatalf("GET %s: %d %s", path, status, text)
	}
	return text
}

// metric returns the sum of the series that start with a text, such as `name` or `name{label="x"`.
func (g *gateProcess) metric(prefix string) (sum float64) {
	g.t.Helper()
	for line := range strings.Lines(g.debugPage("/metrics")) {
		if strings.HasPrefix(line, prefix) {
			value, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
			if err != nil {
				g.t.Fatalf("%q: %v", line, err)
			}
			sum += value
		}
	}
	return sum
}

// writeGateRules writes a rule file into a folder of its own and returns its path.
func writeGateRules(t testing.TB, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "rules.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
