package process_test

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testenv"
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
