package realredis

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// Missing ends a test that needs something the machine lacks: the test is skipped, or fails in CI.
func Missing(t testing.TB, reason ...any) {
	t.Helper()
	if os.Getenv("CELLSERVER_REQUIRE_TOOLS") == "1" {
		t.Fatal(reason...)
	}
	t.Skip(reason...)
}

// Tool returns the path of a program that the test needs. One of Redis's must have a known version.
func Tool(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		Missing(t, err)
	}
	if strings.HasPrefix(name, "redis-") {
		needKnownVersion(t, name, path)
	}
	return path
}

// CLI returns a command that runs redis-cli with these arguments.
func CLI(t testing.TB, arguments ...string) *exec.Cmd {
	t.Helper()
	return testenv.Command(Tool(t, "redis-cli"), arguments...)
}

// A Server is a redis-server installed on the machine. See NeedReference for its version.
type Server struct {
	Address string          // on loopback
	PID     int             // of its process
	Ended   <-chan struct{} // closed when it has ended
}

// Start starts a Redis on a free port and waits until it has loaded its files and listens. It has its own folder unless the
// options say otherwise, and lives as long as the test.
func Start(t testing.TB, options ...string) *Server {
	t.Helper()
	port := testenv.FreePort(t)
	return start(t, testenv.Address(port), "Ready to accept connections",
		append([]string{"--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--dir", t.TempDir()}, options...))
}

// StartSentinel starts a Sentinel on a free port, with these lines in its configuration file, to which it adds what it learns.
func StartSentinel(t testing.TB, lines ...string) *Server {
	t.Helper()
	port := testenv.FreePort(t)
	folder := t.TempDir()
	path := filepath.Join(folder, "sentinel.conf")
	text := strings.Join(append(lines, "port "+strconv.Itoa(port), "bind 127.0.0.1", "dir "+folder, ""), "\n")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return start(t, testenv.Address(port), "Sentinel ID is", []string{path, "--sentinel"})
}

// start starts redis-server and waits until it logs the words by which it says that it is ready.
func start(t testing.TB, address, ready string, arguments []string) *Server {
	t.Helper()
	command := testenv.Command(Tool(t, "redis-server"), arguments...)
	stdout, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	lines := bufio.NewScanner(stdout)
	isReady := false
	for !isReady && lines.Scan() {
		log.WriteString(lines.Text() + "\n")
		isReady = strings.Contains(lines.Text(), ready)
	}
	ended := make(chan struct{})
	go func() {
		for lines.Scan() { // redis-server would block if its output were not read
		}
		_ = command.Wait() // the error says that it was killed
		close(ended)
	}()
	t.Cleanup(func() {
		_ = command.Process.Kill() // fails only if it has already ended
		<-ended
	})
	if !isReady {
		t.Fatalf("Redis does not start:\n%s", log.String())
	}
	return &Server{Address: address, PID: command.Process.Pid, Ended: ended}
}
