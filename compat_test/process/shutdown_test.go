package compat_test

import (
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testenv"
)

// TestStopWithDeafClient: a client that does not read its replies neither prevents the shutdown nor makes it fail.
func TestStopWithDeafClient(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, frontEnd := range frontEnds {
		t.Run(strings.Join(frontEnd, ""), func(t *testing.T) {
			p := start(t, frontEnd...)
			// More replies than the sockets hold.
			go io.WriteString(p.dial(), strings.Repeat(encode("ECHO", strings.Repeat("x", 10_000)), 2000))
			time.Sleep(300 * time.Millisecond)
			p.stop(syscall.SIGTERM)
		})
	}
}

// TestShutdownEnds: SHUTDOWN ends the process with exit code 0, deaf clients or not, and without a reply.
func TestShutdownEnds(t *testing.T) {
	t.Parallel()
	for _, frontEnd := range frontEnds {
		t.Run(strings.Join(frontEnd, ""), func(t *testing.T) {
			p := start(t, frontEnd...)
			go io.WriteString(p.dial(), strings.Repeat(encode("ECHO", strings.Repeat("x", 10_000)), 2000))
			c := p.dial()
			io.WriteString(c, encode("PING")+encode("SHUTDOWN", "NOSAVE")+encode("PING"))
			got, err := io.ReadAll(c)
			if err != nil || string(got) != "+PONG\r\n" {
				t.Errorf("%q, %v", got, err)
			}
			p.endsAfter("SHUTDOWN")
		})
	}
}

// TestShutdownAnswersLast: when the connection that has sent SHUTDOWN ends, the files are complete and another server can use them.
func TestShutdownAnswersLast(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	dir := t.TempDir()
	for range 5 {
		p := start(t, "--dir", dir, "--appendonly", "yes", "--save", "3600 1")
		c := p.dial()
		io.WriteString(c, strings.Repeat(encode("CL.THROTTLE", "k", "1000000", "1", "3600"), 1000)+encode("SHUTDOWN"))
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
		start(t).stop(syscall.SIGTERM)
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
	p := start(t, "--dir", dir, "--save", "3600 1", "--stop-writes-on-bgsave-error", "no")
	client := goRedis(t, p, nil)
	throttle(t, client, "k", 15, 30, 3600)
	if err := p.command.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	p.logs(cannotExit)
	throttle(t, client, "k", 15, 30, 3600)
	if err := os.Remove(inTheWay); err != nil {
		t.Fatal(err)
	}
	p.stop(syscall.SIGTERM)
	client = goRedis(t, start(t, "--dir", dir), nil)
	if got := throttle(t, client, "k", 15, 30, 3600); got[2] != 13 {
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
	p := start(t, "--dir", dir, "--save", "3600 1")
	for range 2 {
		if err := p.command.Process.Signal(syscall.SIGINT); err != nil {
			t.Fatal(err)
		}
		p.logs(cannotExit)
	}
	<-p.ended
	if code := p.command.ProcessState.ExitCode(); code != 1 {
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
	socket, file := socketPath(t), socketPath(t)
	if err := os.WriteFile(file, []byte("precious"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := start(t, "--unixsocket", socket)
	port := p.address[strings.LastIndex(p.address, ":")+1:]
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
			code, _, stderr := exitCode(t, "--bind", "127.0.0.1", "--port", row.port, "--unixsocket", row.path)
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
	p := start(t)
	if err := p.command.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	time.Sleep(100 * time.Millisecond)
	throttle(t, goRedis(t, p, nil), "k", 15, 30, 60)
	p.stop(syscall.SIGTERM)
}

// TestSocketOfSuccessorIsKept: when a server ends, it leaves alone a socket with which another server has replaced its own.
func TestSocketOfSuccessorIsKept(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("Windows keeps no socket files")
	}
	socket := socketPath(t)
	first := start(t, "--unixsocket", socket)
	if err := os.Remove(socket); err != nil {
		t.Fatal(err)
	}
	start(t, "--unixsocket", socket)
	first.stop(syscall.SIGTERM)
	if _, err := os.Lstat(socket); err != nil {
		t.Error(err)
	}
}
