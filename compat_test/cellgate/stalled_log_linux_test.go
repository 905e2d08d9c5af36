package compat_test

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/cellserver/cellserver/internal/testenv"
)

// startWithFullPipe starts a command whose output goes to a pipe that is full, and that nobody reads.
// The channel is closed when it has ended.
func startWithFullPipe(t *testing.T, command *exec.Cmd) chan struct{} {
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	size, err := unix.FcntlInt(writer.Fd(), unix.F_GETPIPE_SZ, 0)
	if err == nil {
		_, err = writer.Write(make([]byte, size))
	}
	if command.Stdout, command.Stderr = writer, writer; err == nil {
		err = command.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		_ = command.Wait() // ProcessState tells how it ended
		close(ended)
	}()
	t.Cleanup(func() {
		_ = command.Process.Kill() // fails only where it has ended
		<-ended
		reader.Close()
	})
	return ended
}

func TestCellgateIgnoresStalledLog(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	path := writeGateRules(t, failureModeRules)
	noStore := "redis://" + testenv.Address(testenv.FreePort(t))
	port := testenv.FreePort(t)
	g := &gateProcess{t: t, grpc: testenv.Address(port), command: testenv.Command(cellgateBinary(t), "--rules", path, "--store", noStore)}
	g.command.Env = []string{fmt.Sprint("GRPC_PORT=", port), fmt.Sprint("PORT=", testenv.FreePort(t)), fmt.Sprint("DEBUG_PORT=", testenv.FreePort(t))}
	g.ended = startWithFullPipe(t, g.command)
	waitFor(t, "cellgate listens", g.acceptsGRPC)
	client := g.client()
	client.wantFailureModes()

	if err := os.Rename(writeGateRules(t, yearlyRules(7, "user")), path); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "the new rules apply", func() bool { return client.limitOf("user=probe") == 7 })
	g.signal(syscall.SIGTERM)
	if code := g.exitCode(); code != 0 {
		t.Errorf("exit code %d, want 0", code)
	}
}

func TestCellgateFailsDespiteStalledLog(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	g := &gateProcess{t: t, command: testenv.Command(cellgateBinary(t), "--rules", writeGateRules(t, "domain: ["))}
	g.ended = startWithFullPipe(t, g.command)
	if code := g.exitCode(); code != 1 {
		t.Errorf("exit code %d, want 1", code)
	}
}

func TestServerIgnoresStalledLog(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	port := testenv.FreePort(t)
	command := testenv.Command(testenv.Program(t, "cellserver"), "--port", fmt.Sprint(port), "--bind", "127.0.0.1",
		"--dir", t.TempDir(), "--loglevel", "debug")
	ended := startWithFullPipe(t, command)
	var conn net.Conn
	waitFor(t, "the server listens", func() bool {
		conn, _ = net.Dial("tcp", testenv.Address(port))
		return conn != nil
	})
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(patience))
	fmt.Fprint(conn, "SAVE\r\n") // which logs
	if reply, err := bufio.NewReader(conn).ReadString('\n'); !strings.HasPrefix(reply, "+OK") {
		t.Fatal(reply, err)
	}
	fmt.Fprint(conn, "SHUTDOWN\r\n")
	select {
	case <-ended:
	case <-time.After(patience):
		t.Error("the server does not end")
	}
}
