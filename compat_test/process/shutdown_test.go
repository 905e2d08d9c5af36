package process_test

import (
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestStopWithDeafClient: a client that does not read its replies neither prevents the shutdown nor makes it fail.
func TestStopWithDeafClient(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, frontEnd := range harness.FrontEnds {
		t.Run(strings.Join(frontEnd, ""), func(t *testing.T) {
			p := harness.Start(t, frontEnd...)
			// More replies than the sockets hold.
			go io.WriteString(p.Dial(), strings.Repeat(harness.Encode("ECHO", strings.Repeat("x", 10_000)), 2000))
			time.Sleep(300 * time.Millisecond)
			p.Stop(syscall.SIGTERM)
		})
	}
}

// TestShutdownEnds: SHUTDOWN ends the process with exit code 0, deaf clients or not, and without a reply.
func TestShutdownEnds(t *testing.T) {
	t.Parallel()
	for _, frontEnd := range harness.FrontEnds {
		t.Run(strings.Join(frontEnd, ""), func(t *testing.T) {
			p := harness.Start(t, frontEnd...)
			go io.WriteString(p.Dial(), strings.Repeat(harness.Encode("ECHO", strings.Repeat("x", 10_000)), 2000))
			c := p.Dial()
			io.WriteString(c, harness.Encode("PING")+harness.Encode("SHUTDOWN", "NOSAVE")+harness.Encode("PING"))
			got, err := io.ReadAll(c)
			if err != nil || string(got) != "+PONG\r\n" {
				t.Errorf("%q, %v", got, err)
			}
			p.EndsAfter("SHUTDOWN")
		})
	}
}

// TestShutdownAnswersLast: when the connection that has sent SHUTDOWN ends, the files are complete and another server can use them.
func TestShutdownAnswersLast(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	dir := t.TempDir()
	for range 5 {
		p := harness.Start(t, "--dir", dir, "--appendonly", "yes", "--save", "3600 1")
		c := p.Dial()
		io.WriteString(c, strings.Repeat(harness.Encode("CL.THROTTLE", "k", "1000000", "1", "3600"), 1000)+harness.Encode("SHUTDOWN"))
		if _, err := io.ReadAll(c); err != nil {
			t.Fatal(err)
		}
	}
}

// TestStopAtOnce: a signal sent right after the line on stdout still shuts the server down cleanly.
func TestStopAtOnce(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for range testenv.Size(10, 50) {
		harness.Start(t).Stop(syscall.SIGTERM)
	}
}

const cannotExit = "Error trying to save the DB, can't exit"

// TestSignalThatCannotSave: the server keeps running if its keyspace can't be saved, and ends on the next signal once it can.
func TestSignalThatCannotSave(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no signals to send")
	}
	dir := t.TempDir()
	inTheWay := filepath.Join(dir, "temp-dump.rdb")
	if err := os.Mkdir(inTheWay, 0o700); err != nil {
		t.Fatal(err)
	}
	p := harness.Start(t, "--dir", dir, "--appendonly", "no", "--stop-writes-on-bgsave-error", "no")
	client := harness.GoRedis(t, p, nil)
	harness.Throttle(t, client, "k", 15, 30, 3600)
	if err := p.Command.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	p.Logs(cannotExit)
	harness.Throttle(t, client, "k", 15, 30, 3600)
	if err := os.Remove(inTheWay); err != nil {
		t.Fatal(err)
	}
	p.Stop(syscall.SIGTERM)
	client = harness.GoRedis(t, harness.Start(t, "--dir", dir), nil)
	if got := harness.Throttle(t, client, "k", 15, 30, 3600); got[2] != 13 {
		t.Error("after the restart:", got)
	}
}

// TestSecondInterruptEnds a server that can't save, at once and with exit code 1.
func TestSecondInterruptEnds(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no signals to send")
	}
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "temp-dump.rdb"), 0o700); err != nil {
		t.Fatal(err)
	}
	p := harness.Start(t, "--dir", dir, "--appendonly", "no")
	harness.Throttle(t, harness.GoRedis(t, p, nil), "k", 15, 1, 3600)
	for range 2 {
		if err := p.Command.Process.Signal(syscall.SIGINT); err != nil {
			t.Fatal(err)
		}
		p.Logs(cannotExit)
	}
	<-p.Ended
	if code := p.Command.ProcessState.ExitCode(); code != 1 {
		t.Error("exit code", code)
	}
}

// TestFailedStartRemovesNothing: a server that cannot start leaves the files of others alone.
func TestFailedStartRemovesNothing(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("Windows keeps no socket files")
	}
	socket, file := testenv.SocketPath(t), testenv.SocketPath(t)
	if err := os.WriteFile(file, []byte("precious"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := harness.Start(t, "--unixsocket", socket)
	port := p.Address[strings.LastIndex(p.Address, ":")+1:]
	for _, row := range []struct {
		name string
		port string
		path string
	}{
		{"the socket of a living server", "0", socket},
		{"the port of a living server, which has the socket too", port, socket},
		{"a file", "0", file},
	} {
		t.Run(row.name, func(t *testing.T) {
			code, _, stderr := harness.ExitCode(t, "--bind", "127.0.0.1", "--port", row.port, "--unixsocket", row.path)
			if code != 1 || !oneLine(stderr) {
				t.Errorf("exit code %d, %q", code, stderr)
			}
			if _, err := os.Lstat(row.path); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// TestHangUpIsIgnored: a closed terminal doesn't stop the server, as it doesn't stop Redis.
func TestHangUpIsIgnored(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no signals to send")
	}
	p := harness.Start(t)
	if err := p.Command.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	time.Sleep(100 * time.Millisecond)
	harness.Throttle(t, harness.GoRedis(t, p, nil), "k", 15, 30, 60)
	p.Stop(syscall.SIGTERM)
}

// TestSocketOfSuccessorIsKept: when a server ends, it leaves alone a socket with which another server has replaced its own.
func TestSocketOfSuccessorIsKept(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("Windows keeps no socket files")
	}
	socket := testenv.SocketPath(t)
	first := harness.Start(t, "--unixsocket", socket)
	if err := os.Remove(socket); err != nil {
		t.Fatal(err)
	}
	harness.Start(t, "--unixsocket", socket)
	first.Stop(syscall.SIGTERM)
	if _, err := os.Lstat(socket); err != nil {
		t.Error(err)
	}
}
