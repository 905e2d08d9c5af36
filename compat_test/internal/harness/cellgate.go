package harness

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

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// LongStoreTimeout is the flag that keeps a slow machine from being taken for a failed store.
const LongStoreTimeout = "--store-timeout=1m"

// A Gate is a cellgate, or another program that takes envoyproxy/ratelimit's variables.
type Gate struct {
	T                 testing.TB
	Command           *exec.Cmd
	HTTP, GRPC, Debug string // host:port
	Ended             chan struct{}

	mu     sync.Mutex
	output strings.Builder // stdout and stderr
}

// StartCellgate starts cellgate on free ports of loopback and waits until it is ready. It is killed
// when the test ends, and its log is shown if the test has failed.
func StartCellgate(t testing.TB, flags ...string) *Gate {
	t.Helper()
	return StartCellgateWithEnv(t, nil, flags...)
}

// GateReadyLine matches the line in which cellgate logs its HTTP, gRPC and debug addresses.
var GateReadyLine = regexp.MustCompile(`msg=ready http=(\S+) grpc=(\S+) debug=(\S+).*\n`)

// StartCellgateWithEnv is StartCellgate with variables, each NAME=value.
func StartCellgateWithEnv(t testing.TB, environment []string, flags ...string) *Gate {
	t.Helper()
	g := LaunchGate(t, CellgateBinary(t), environment, flags...)
	WaitFor(t, "cellgate is ready or has ended", func() bool {
		return g.HasEnded() || GateReadyLine.MatchString(g.Log())
	})
	addresses := GateReadyLine.FindStringSubmatch(g.Log())
	if addresses == nil {
		t.Fatalf("cellgate does not start: %v", g.Command.ProcessState)
	}
	g.HTTP, g.GRPC, g.Debug = addresses[1], addresses[2], addresses[3]
	return g
}

// LaunchGate starts a program without waiting for it. Its environment has free ports of loopback,
// the given variables, which may replace those, and nothing of the test's own.
func LaunchGate(t testing.TB, program string, environment []string, flags ...string) *Gate {
	t.Helper()
	testenv.AvoidMidnight(t)
	g := &Gate{T: t, Command: testenv.Command(program, flags...), Ended: make(chan struct{})}
	for prefix, address := range map[string]*string{"": &g.HTTP, "GRPC_": &g.GRPC, "DEBUG_": &g.Debug} {
		port := testenv.FreePort(t)
		*address = testenv.Address(port)
		g.Command.Env = append(g.Command.Env, prefix+"HOST=127.0.0.1", fmt.Sprint(prefix, "PORT=", port))
	}
	g.Command.Env = append(g.Command.Env, environment...)
	g.Command.Stdout, g.Command.Stderr = g, g
	if err := g.Command.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = g.Command.Wait() // ProcessState tells how it ended
		close(g.Ended)
	}()
	t.Cleanup(func() {
		g.Kill()
		if t.Failed() {
			t.Logf("log of %s:\n%s", filepath.Base(program), g.Log())
		}
	})
	return g
}

// Write collects the output of the process.
func (g *Gate) Write(text []byte) (int, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.output.Write(text)
}

// Log returns all that the process has written so far.
func (g *Gate) Log() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.output.String()
}

// Logs waits until the process has logged a text.
func (g *Gate) Logs(text string) {
	g.T.Helper()
	WaitFor(g.T, "cellgate logs "+text, func() bool { return strings.Contains(g.Log(), text) })
}

// HasEnded reports whether the process has ended, without waiting.
func (g *Gate) HasEnded() bool {
	select {
	case <-g.Ended:
		return true
	default:
		return false
	}
}

// Kill ends the process without warning.
func (g *Gate) Kill() {
	_ = g.Command.Process.Kill() // fails only where it has ended
	<-g.Ended
}

// Signal sends a signal, which Windows cannot.
func (g *Gate) Signal(signal os.Signal) {
	g.T.Helper()
	if runtime.GOOS == "windows" {
		g.T.Skip("Windows has no signals")
	}
	if err := g.Command.Process.Signal(signal); err != nil {
		g.T.Fatal(err)
	}
}

// ExitCode waits until the process ends by itself.
func (g *Gate) ExitCode() int {
	g.T.Helper()
	select {
	case <-g.Ended:
	case <-time.After(Patience):
		g.T.Fatalf("cellgate does not end within %v", Patience)
	}
	return g.Command.ProcessState.ExitCode()
}

// GateHTTP keeps no connections, so that none outlives a process whose port is used again.
var GateHTTP = &http.Client{Timeout: Patience, Transport: &http.Transport{DisableKeepAlives: true}}

// AskGate sends a request and returns the status and the body, or 0 and the error's text.
func AskGate(method, url, body string, headers ...string) (status int, reply string) {
	request, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	for ; len(headers) > 0; headers = headers[2:] { // names and values
		request.Header.Set(headers[0], headers[1])
	}
	response, err := GateHTTP.Do(request)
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

// Health returns the status of /healthcheck, or 0 if there is no answer.
func (g *Gate) Health() int {
	status, _ := AskGate(http.MethodGet, "http://"+g.HTTP+"/healthcheck", "")
	return status
}

// DebugPage returns a page of the debug port.
func (g *Gate) DebugPage(path string) string {
	g.T.Helper()
	status, text := AskGate(http.MethodGet, "http://"+g.Debug+path, "")
	if status != http.StatusOK {
		g.T.Fatalf("GET %s: %d %s", path, status, text)
	}
	return text
}

// Metric returns the sum of the series that start with a text, such as `name` or `name{label="x"`.
func (g *Gate) Metric(prefix string) (sum float64) {
	g.T.Helper()
	for line := range strings.Lines(g.DebugPage("/metrics")) {
		if strings.HasPrefix(line, prefix) {
			value, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
			if err != nil {
				g.T.Fatalf("%q: %v", line, err)
			}
			sum += value
		}
	}
	return sum
}

// WriteGateRules writes a rule file into a folder of its own and returns its path.
func WriteGateRules(t testing.TB, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "rules.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

var explainedWait = regexp.MustCompile(`(in|another) (\d+[dhms])+`)

// Explain runs cellgate explain, and returns its output, with WAIT for each time, and its exit code.
func Explain(t *testing.T, environment []string, arguments ...string) (string, int) {
	t.Helper()
	g := LaunchGate(t, CellgateBinary(t), environment, append([]string{"explain"}, arguments...)...)
	code := g.ExitCode()
	return explainedWait.ReplaceAllString(g.Log(), "$1 WAIT"), code
}

// WantExplained requires that explain succeeds, and that its output has each text.
func WantExplained(t *testing.T, arguments []string, texts ...string) {
	t.Helper()
	got, code := Explain(t, nil, arguments...)
	for _, text := range texts {
		if code != 0 || !strings.Contains(got, text) {
			t.Errorf("explain %q: want %q, got exit code %d and\n%s", arguments, text, code, got)
		}
	}
}
