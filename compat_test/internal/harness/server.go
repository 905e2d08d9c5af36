// Package compat_test uses the built binary as a stranger would: by its command line, with real clients, over sockets.
//
// The default level has only smoke tests of the two programs. Begin any other test with testenv.SkipUnlessAll.
package compat_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/internal/testenv"
)

// heavy asks for the sizes and durations that the product is meant for.
var heavy = testenv.Heavy()

// patience is how long a test waits for something that must happen.
const patience = time.Minute

// eventually waits until the condition holds.
func eventually(t testing.TB, what string, patience time.Duration, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("still not so: ", what)
		}
	}
}

func TestMain(m *testing.M) {
	testenv.SetParallel(testenv.Size(6, 3)) // short tests mostly wait, long ones compute
	testenv.Main(m, "cellserver", "cellgate")
}

// binary returns the path of the server, built once.
func binary(t testing.TB, race bool) string {
	t.Helper()
	if race {
		return buildWith(t, "cellserver", "race", "CGO_ENABLED=1", "-race")
	}
	return testenv.Program(t, "cellserver")
}

// staticBinary returns the path of a program that needs no C library, as in a release.
func staticBinary(t testing.TB, program string) string {
	t.Helper()
	if os.Getenv("CGO_ENABLED") == "0" {
		return testenv.Program(t, program)
	}
	return buildWith(t, program, "static", "CGO_ENABLED=0")
}

func buildWith(t testing.TB, program, variant, cgo string, flags ...string) string {
	t.Helper()
	return testenv.Build(t, program+"-"+variant, func(path string) error {
		return testenv.RunIn("..", "env", slices.Concat([]string{cgo, "go", "build", "-o", path}, flags, []string{"./cmd/" + program})...)
	})
}

// A process is a running server.
type process struct {
	t       testing.TB
	command *exec.Cmd
	address string
	mu      sync.Mutex // guards stdout while the process runs
	stdout  string     // all that it wrote; to be read once it has ended
	stderr  *bytes.Buffer
	ended   chan struct{}
	err     error // how it ended
}

// start starts a server on a free port of loopback and waits until it logs that it is ready.
func start(t testing.TB, arguments ...string) *process {
	t.Helper()
	return startAs(t, false, testenv.FreePort(t), arguments...)
}

// startAs starts a server that is to have a certain port, where 0 means no TCP, or to be built with the race detector.
func startAs(t testing.TB, race bool, port int, arguments ...string) *process {
	t.Helper()
	return launch(t, race, port, append([]string{"--bind", "127.0.0.1", "--port", fmt.Sprint(port)}, arguments...))
}

// startWithEnv is start with one more variable, NAME=value, in the server's environment.
func startWithEnv(t testing.TB, variable string, arguments ...string) *process {
	t.Helper()
	port := testenv.FreePort(t)
	return launch(t, false, port, append([]string{"--bind", "127.0.0.1", "--port", fmt.Sprint(port)}, arguments...), variable)
}

// startWithFile starts a server with a configuration file.
func startWithFile(t testing.TB, path string, port int) *process {
	t.Helper()
	return launch(t, false, port, []string{path, "--bind", "127.0.0.1", "--port", fmt.Sprint(port)})
}

func launch(t testing.TB, race bool, port int, arguments []string, environment ...string) *process {
	t.Helper()
	return launchCommand(t, testenv.Command(binary(t, race), arguments...), port, environment...)
}

// launchCommand is launch for a command that is a server, or replaces itself with one.
func launchCommand(t testing.TB, command *exec.Cmd, port int, environment ...string) *process {
	t.Helper()
	p := &process{
		t:       t,
		command: command,
		address: fmt.Sprintf("127.0.0.1:%d", port),
		stderr:  &bytes.Buffer{},
		ended:   make(chan struct{}),
	}
	p.command.Dir, p.command.Stderr = t.TempDir(), p.stderr // the folder of its snapshot
	p.command.Env = append(os.Environ(), environment...)
	stdout, err := p.command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := p.command.Start(); err != nil {
		t.Fatal(err)
	}
	out := bufio.NewReader(stdout)
	banner := ""
	for err == nil && !strings.Contains(banner, "serves ") {
		var line string
		line, err = out.ReadString('\n')
		banner += line
	}
	p.stdout = banner
	go func() {
		for more := true; more; {
			line, err := out.ReadString('\n')
			more = err == nil // a process that ends closes its end
			p.mu.Lock()
			p.stdout += line
			p.mu.Unlock()
		}
		p.err = p.command.Wait()
		close(p.ended)
	}()
	t.Cleanup(p.kill)
	if err != nil {
		<-p.ended
		t.Fatalf("it does not serve: %v\n%s", p.err, p.stderr)
	}
	return p
}

// logs waits until the server has logged a text.
func (p *process) logs(text string) {
	p.t.Helper()
	waitFor(p.t, "it logs "+text, func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return strings.Contains(p.stdout, text)
	})
}

// kill ends the process without warning, as a crash would.
func (p *process) kill() {
	_ = p.command.Process.Kill() // fails only where it has ended
	<-p.ended
}

// stop sends a signal and verifies that the process ends cleanly. Windows has no such signal, so there the process is
// killed.
func (p *process) stop(signal os.Signal) {
	p.t.Helper()
	if runtime.GOOS == "windows" {
		p.kill()
		return
	}
	if err := p.command.Process.Signal(signal); err != nil {
		p.t.Fatal(err)
	}
	p.endsAfter(signal.String())
}

// endsAfter verifies that a process that was told to end does so cleanly.
func (p *process) endsAfter(what string) {
	p.t.Helper()
	select {
	case <-p.ended:
	case <-time.After(patience):
		p.t.Fatalf("it does not end within %v of %s", patience, what)
	}
	if p.err != nil || p.stderr.Len() > 0 {
		p.t.Errorf("%v after %s\n%s", p.err, what, p.stderr)
	}
}

// dial opens a connection that ends with the test.
func (p *process) dial() net.Conn {
	p.t.Helper()
	nc, err := net.Dial("tcp", p.address)
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { nc.Close() })
	return nc
}

// exitCode runs the server until it ends by itself.
func exitCode(t testing.TB, arguments ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errOut bytes.Buffer
	command := testenv.Command(binary(t, false), arguments...)
	command.Stdout, command.Stderr = &out, &errOut
	err := command.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return command.ProcessState.ExitCode(), out.String(), errOut.String()
}

// socketPath returns a path for a Unix socket. The system's limit is about 100 bytes, so t.TempDir's can be too long.
func socketPath(t testing.TB) string {
	t.Helper()
	folder, err := os.MkdirTemp("", "cell")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(folder) })
	return filepath.Join(folder, "socket")
}

// goRedis returns a go-redis client of the server.
func goRedis(t testing.TB, p *process, configure func(*redis.Options)) *redis.Client {
	t.Helper()
	options := &redis.Options{Addr: p.address, ReadTimeout: patience}
	if configure != nil {
		configure(options)
	}
	client := redis.NewClient(options)
	t.Cleanup(func() { client.Close() })
	return client
}

// throttle asks with go-redis and returns the five integers.
func throttle(t testing.TB, client *redis.Client, arguments ...any) []int64 {
	t.Helper()
	reply, err := client.Do(context.Background(), append([]any{"CL.THROTTLE"}, arguments...)...).Int64Slice()
	if err != nil {
		t.Fatal(err)
	}
	return reply
}

func oneLine(text string) bool {
	return strings.Count(text, "\n") == 1 && strings.HasSuffix(text, "\n")
}

// frontEnds are the options that choose the server's own front end and the portable one.
var frontEnds = [][]string{nil, {"--io", "goroutines"}}

var endSignals = []os.Signal{syscall.SIGTERM, syscall.SIGINT}

// infoNumber returns a numeric field of INFO.
func infoNumber(t testing.TB, client *redis.Client, field string) (n int) {
	t.Helper()
	info, err := client.Info(t.Context()).Result()
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(info, "\r\n"+field+":")
	if _, err := fmt.Sscan(rest, &n); err != nil {
		t.Fatalf("INFO, %s: %v", field, err)
	}
	return n
}
func waitFor(t testing.TB, what string, condition func() bool) {
	t.Helper()
	eventually(t, what, patience, condition)
}

func writeText(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
