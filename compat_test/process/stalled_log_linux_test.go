package process_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sys/unix"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestServerIgnoresStalledLog(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	port := testenv.FreePort(t)
	command := testenv.Command(testenv.Program(t, "cellserver"), "--port", fmt.Sprint(port), "--bind", "127.0.0.1",
		"--dir", t.TempDir(), "--loglevel", "debug")
	ended := harness.StartWithFullPipe(t, command)
	var conn net.Conn
	harness.WaitFor(t, "the server listens", func() bool {
		conn, _ = net.Dial("tcp", testenv.Address(port))
		return conn != nil
	})
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(harness.Patience))
	fmt.Fprint(conn, "SAVE\r\n") // which logs
	if reply, err := bufio.NewReader(conn).ReadString('\n'); !strings.HasPrefix(reply, "+OK") {
		t.Fatal(reply, err)
	}
	fmt.Fprint(conn, "SHUTDOWN\r\n")
	select {
	case <-ended:
	case <-time.After(harness.Patience):
		t.Error("the server does not end")
	}
}

func TestStopCountsLinesThatStalledLogLacks(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const callers = 1800
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if _, err := unix.FcntlInt(writer.Fd(), unix.F_SETPIPE_SZ, 64<<10); err != nil { // less than the lines need
		t.Fatal(err)
	}
	port, stderr := testenv.FreePort(t), new(strings.Builder)
	server := testenv.Command(testenv.Program(t, "cellserver"), "--port", fmt.Sprint(port), "--bind", "127.0.0.1",
		"--dir", t.TempDir(), "--loglevel", "nothing", "--log-refusals", "yes")
	server.Stdout, server.Stderr = writer, stderr
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	defer server.Process.Kill()
	writer.Close()
	client := redis.NewClient(&redis.Options{Addr: testenv.Address(port)})
	defer client.Close()
	harness.WaitFor(t, "the server answers", func() bool { return client.DBSize(t.Context()).Err() == nil })
	for i := range callers {
		isRefused(t, client, "CL.THROTTLE @ 0 1 60 2", fmt.Sprint("acme", i))
	}
	if err := server.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := server.Wait(); err != nil {
		t.Error(err)
	}
	log, _ := io.ReadAll(reader)
	written := strings.Count(string(log), "\n")
	if want := fmt.Sprintf("cellserver: dropped %d lines of the log", callers-written); !strings.Contains(stderr.String(), want) {
		t.Errorf("the log has %d of %d lines, and standard error says %q, want %q", written, callers, stderr, want)
	}
}
