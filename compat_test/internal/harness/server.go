package harness

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A Process is a running server.
type Process struct {
	T       testing.TB
	Command *exec.Cmd
	Address string
	mu      sync.Mutex // guards Stdout while the process runs
	Stdout  string     // all that it wrote; to be read once it has ended
	Stderr  *bytes.Buffer
	Ended   chan struct{}
	Err     error // how it ended
}

// Start starts a server on a free port of loopback and waits until it logs that it is ready.
func Start(t testing.TB, arguments ...string) *Process {
	t.Helper()
	return StartAs(t, false, testenv.FreePort(t), arguments...)
}

// StartAs starts a server that is to have a certain port, where 0 means no TCP, or to be built with the race detector.
func StartAs(t testing.TB, race bool, port int, arguments ...string) *Process {
	t.Helper()
	return Launch(t, race, port, append([]string{"--bind", "127.0.0.1", "--port", fmt.Sprint(port)}, arguments...))
}

// StartWithEnv is Start with one more variable, NAME=value, in the server's environment.
func StartWithEnv(t testing.TB, variable string, arguments ...string) *Process {
	t.Helper()
	port := testenv.FreePort(t)
	return Launch(t, false, port, append([]string{"--bind", "127.0.0.1", "--port", fmt.Sprint(port)}, arguments...), variable)
}

// StartWithFile starts a server with a configuration file.
func StartWithFile(t testing.TB, path string, port int) *Process {
	t.Helper()
	return Launch(t, false, port, []string{path, "--bind", "127.0.0.1", "--port", fmt.Sprint(port)})
}

// Launch starts a server with just these arguments, and waits until it is ready.
func Launch(t testing.TB, race bool, port int, arguments []string, environment ...string) *Process {
	t.Helper()
	return LaunchCommand(t, testenv.Command(Binary(t, race), arguments...), port, environment...)
}

// LaunchCommand is Launch for a command that is a server, or replaces itself with one.
func LaunchCommand(t testing.TB, command *exec.Cmd, port int, environment ...string) *Process {
	t.Helper()
	testenv.AvoidMidnight(t)
	p := &Process{
		T:       t,
		Command: command,
		Address: fmt.Sprintf("127.0.0.1:%d", port),
		Stderr:  &bytes.Buffer{},
		Ended:   make(chan struct{}),
	}
	p.Command.Dir, p.Command.Stderr = t.TempDir(), p.Stderr // the folder of its snapshot
	p.Command.Env = append(os.Environ(), environment...)
	stdout, err := p.Command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Command.Start(); err != nil {
		t.Fatal(err)
	}
	out := bufio.NewReader(stdout)
	banner := ""
	for err == nil && !strings.Contains(banner, "serves ") {
		var line string
		line, err = out.ReadString('\n')
		banner += line
	}
	p.Stdout = banner
	go func() {
		// A stopping server waits only briefly for its reader, so no line may cost a copy of all earlier ones.
		var written strings.Builder
		written.WriteString(banner)
		for more := true; more; {
			line, err := out.ReadString('\n')
			more = err == nil // a process that ends closes its end
			written.WriteString(line)
			p.mu.Lock()
			p.Stdout = written.String()
			p.mu.Unlock()
		}
		p.Err = p.Command.Wait()
		close(p.Ended)
	}()
	t.Cleanup(p.Kill)
	if err != nil {
		<-p.Ended
		t.Fatalf("it does not serve: %v\n%s", p.Err, p.Stderr)
	}
	return p
}

// Logs waits until the server has logged a text.
func (p *Process) Logs(text string) {
	p.T.Helper()
	WaitFor(p.T, "it logs "+text, func() bool { return p.HasLogged(text) })
}

// HasLogged reports whether the server has logged a text so far.
func (p *Process) HasLogged(text string) bool { return p.CountLogged(text) > 0 }

// CountLogged returns how often the server has logged a text so far.
func (p *Process) CountLogged(text string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Count(p.Stdout, text)
}

// Kill ends the process without warning, as a crash would.
func (p *Process) Kill() {
	_ = p.Command.Process.Kill() // fails only where it has ended
	<-p.Ended
}

// Stop sends a signal and verifies that the process ends cleanly. Windows has no such signal, so there the process is
// killed.
func (p *Process) Stop(signal os.Signal) {
	p.T.Helper()
	if runtime.GOOS == "windows" {
		p.Kill()
		return
	}
	if err := p.Command.Process.Signal(signal); err != nil {
		p.T.Fatal(err)
	}
	p.EndsAfter(signal.String())
}

// EndsAfter verifies that a process that was told to end does so cleanly.
func (p *Process) EndsAfter(what string) {
	p.T.Helper()
	select {
	case <-p.Ended:
	case <-time.After(Patience):
		p.T.Fatalf("it does not end within %v of %s", Patience, what)
	}
	if p.Err != nil || p.Stderr.Len() > 0 {
		p.T.Errorf("%v after %s\n%s", p.Err, what, p.Stderr)
	}
}

// Dial opens a connection that ends with the test.
func (p *Process) Dial() net.Conn {
	p.T.Helper()
	nc, err := net.Dial("tcp", p.Address)
	if err != nil {
		p.T.Fatal(err)
	}
	p.T.Cleanup(func() { nc.Close() })
	return nc
}

// ExitCode runs the server until it ends by itself.
func ExitCode(t testing.TB, arguments ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errOut bytes.Buffer
	command := testenv.Command(Binary(t, false), arguments...)
	command.Stdout, command.Stderr = &out, &errOut
	err := command.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return command.ProcessState.ExitCode(), out.String(), errOut.String()
}

// GoRedis returns a go-redis client of the server.
func GoRedis(t testing.TB, p *Process, configure func(*redis.Options)) *redis.Client {
	t.Helper()
	options := &redis.Options{Addr: p.Address, ReadTimeout: Patience}
	if configure != nil {
		configure(options)
	}
	client := redis.NewClient(options)
	t.Cleanup(func() { client.Close() })
	return client
}

// Throttle asks with go-redis and returns the five integers.
func Throttle(t testing.TB, client *redis.Client, arguments ...any) []int64 {
	t.Helper()
	reply, err := client.Do(context.Background(), append([]any{"CL.THROTTLE"}, arguments...)...).Int64Slice()
	if err != nil {
		t.Fatal(err)
	}
	return reply
}

// FrontEnds are the options that choose the server's own front end and the portable one.
var FrontEnds = [][]string{nil, {"--io", "goroutines"}}

// InfoNumber returns a numeric field of INFO.
func InfoNumber(t testing.TB, client *redis.Client, field string) (n int) {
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
