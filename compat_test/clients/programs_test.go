package clients_test

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// program builds the language's program if everything that it needs is installed; otherwise the test ends.
func (l language) program(t *testing.T) []string {
	t.Helper()
	for _, name := range l.tools {
		realredis.Tool(t, name)
	}
	if len(l.probe) > 0 {
		if out, err := testenv.Command(l.probe[0], l.probe[1:]...).CombinedOutput(); err != nil {
			realredis.Missing(t, fmt.Sprintf("no library: %v\n%s", err, out))
		}
	}
	installed, err := harness.InstalledClients()
	if err != nil {
		realredis.Missing(t, err)
	}
	return l.build(t, filepath.Join(installed, l.folder))
}

// asIs is for programs that need no building and no installing.
func asIs(interpreter, file string) func(*testing.T, string) []string {
	return func(*testing.T, string) []string {
		return []string{interpreter, filepath.Join(interpreter, file)}
	}
}

func buildGo(t *testing.T, _ string) []string { return goProgram(t, "client", ".") }

// goProgram builds a package of clients/go.
func goProgram(t *testing.T, name, source string) []string {
	return []string{testenv.Build(t, "go-"+name, func(path string) error {
		return testenv.RunIn("go", "go", "build", "-o", path, source)
	})}
}

func buildPython(t *testing.T, installed string) []string {
	harness.NeedInstalled(t, installed, "requirements.txt")
	return []string{filepath.Join(installed, "bin", "python"), "python/main.py"}
}

func buildNode(t *testing.T, installed string) []string {
	harness.NeedInstalled(t, installed, "package-lock.json")
	// Modules are looked for beside the program, and then here.
	return []string{"env", "NODE_PATH=" + filepath.Join(installed, "node_modules"), "node", "node/main.cjs"}
}

func buildJava(t *testing.T, installed string) []string {
	harness.NeedInstalled(t, installed, "pom.xml")
	sources, err := filepath.Glob("java/*.java")
	if err != nil {
		t.Fatal(err)
	}
	libraries := filepath.Join(installed, "lib", "*")
	classes := testenv.Build(t, "java-client", func(path string) error {
		return testenv.RunIn(".", "javac", append([]string{"-d", path, "-cp", libraries}, sources...)...)
	})
	// The first tier of compilation is quickest for programs that end within a second.
	return []string{"java", "-XX:TieredStopAtLevel=1", "-cp", classes + string(filepath.ListSeparator) + libraries, "Main"}
}

func buildRust(t *testing.T, installed string) []string {
	harness.NeedInstalled(t, installed, "Cargo.lock")
	target := filepath.Join(installed, "target")
	return []string{testenv.Build(t, "rust-client", func(path string) error {
		// Cargo compares the files' times, and would consider another checkout's build up to date.
		return errors.Join(
			testenv.RunIn("rust", "cargo", "clean", "--quiet", "--offline", "--locked", "--package", "clients", "--target-dir", target),
			testenv.RunIn("rust", "cargo", "build", "--quiet", "--offline", "--locked", "--target-dir", target),
			testenv.RunIn(".", "cp", filepath.Join(target, "debug", "clients"), path))
	})}
}

func buildC(t *testing.T, _ string) []string {
	return []string{testenv.Build(t, "c-client", func(path string) error {
		return testenv.RunIn("c", "gcc", "-Wall", "-Wextra", "-Werror", "-o", path, "main.c", "-lhiredis")
	})}
}

// A clientServer is cellserver, or the command in CELLSERVER_REFERENCE with the same arguments: so the programs are tried
// against redis-server with redis-cell.
type clientServer struct {
	t       *testing.T
	words   []string
	folder  string
	address string
	command *exec.Cmd
	output  bytes.Buffer // to be read once it has ended
	ended   chan struct{}
}

func startForClient(t *testing.T, access access) *clientServer {
	t.Helper()
	words := strings.Fields(os.Getenv("CELLSERVER_REFERENCE"))
	if len(words) == 0 {
		words = []string{harness.Binary(t, false)}
	}
	port := fmt.Sprint(testenv.FreePort(t))
	words = append(words, "--bind", "127.0.0.1")
	if access.tls {
		words = append(words, "--port", "0", "--tls-port", port)
	} else {
		words = append(words, "--port", port)
	}
	s := &clientServer{t: t, words: append(words, access.server...), folder: t.TempDir(), address: "127.0.0.1:" + port}
	s.start()
	t.Cleanup(s.stop)
	return s
}

// start waits until the server accepts connections.
func (s *clientServer) start() {
	s.t.Helper()
	s.command, s.ended = testenv.Command(s.words[0], s.words[1:]...), make(chan struct{})
	s.command.Dir, s.command.Stdout, s.command.Stderr = s.folder, &s.output, &s.output
	if err := s.command.Start(); err != nil {
		s.t.Fatal(err)
	}
	go func() {
		_ = s.command.Wait() // the client notices a server that has failed
		close(s.ended)
	}()
	for {
		if nc, err := net.Dial("tcp", s.address); err == nil {
			nc.Close()
			return
		}
		select {
		case <-s.ended:
			s.t.Fatalf("it does not serve\n%s", &s.output)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// stop ends the server, cleanly if possible.
func (s *clientServer) stop() {
	defer time.AfterFunc(harness.Patience, func() { _ = s.command.Process.Kill() }).Stop()
	_ = s.command.Process.Signal(syscall.SIGTERM) // fails only where it has ended
	<-s.ended
}

func (s *clientServer) clientAddress() string { return s.address }

func (s *clientServer) restart() {
	s.t.Helper()
	s.stop()
	s.start()
}
