package rediscli

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/resp"
)

// wantFailure also checks that no password is printed, and nothing that grep would take for success.
func wantFailure(t *testing.T, line string, texts ...string) {
	t.Helper()
	var stdout, stderr strings.Builder
	code := Run(strings.Fields(line), &stdout, &stderr)
	got := stderr.String()
	for _, text := range texts {
		if code != 1 || stdout.Len() > 0 || !strings.Contains(got, text) || strings.Contains(got, "secret") || strings.Contains(got, "PONG") {
			t.Errorf("%s: exit code %d, stdout %q, stderr %q; want %q", line, code, &stdout, got, text)
		}
	}
}

func TestMistakesNameTheLineToUse(t *testing.T) {
	port := testenv.FreePort(t)
	for line, want := range map[string]string{
		"":                                   "no command",
		"-a secret MONITOR":                  "more than one reply",
		"-a ping":                            "a variable is empty",
		"--scan":                             "-scan",
		"-t -1 ping":                         "seconds",
		"-n x ping":                          "-n",
		"-u http://secret@127.0.0.1 ping":    "-u takes",
		"-u redis://secret%@127.0.0.1 ping":  "-u takes",
		"-u redis://secret@127.0.0.1/x ping": "database",
	} {
		wantFailure(t, fmt.Sprint("-p ", port, " ", line), want, `test: ["CMD", "redis-cli", "ping"]`)
	}
}

func TestBrokenServers(t *testing.T) {
	for _, row := range []struct{ options, reply, want string }{
		{"-t 0.05", "", "timeout"},
		{"-t 0.05 --tls", "", "Could not connect"},
		{"", "HTTP/1.1 400 Bad Request\r\n", "unexpected reply"},
		{"", "$99999999999\r\n", "unexpected reply"},
		{"", strings.Repeat("*1\r\n", resp.MaxReplyDepth+1), "unexpected reply"},
		{"-n 1 del", "-ERR SELECT is not allowed in cluster mode\r\n:1\r\n", "was not sent"},
		{"-c", "-MOVED 1 127.0.0.1:1\r\n", "follows no redirect"},
		{"", "\n", "unexpected reply"},
	} {
		address := testenv.ServeOnLoopback(t, func(conn net.Conn) {
			fmt.Fprint(conn, row.reply)
			_, _ = io.Copy(io.Discard, conn)
		})
		wantFailure(t, fmt.Sprint("-p ", address.Port, " ", row.options, " ping"), row.want)
	}
}

func TestOtherCommands(t *testing.T) {
	for _, row := range []struct{ line, reply, want string }{
		{"--raw incr ping", ":1\r\n", "1\n"},
		{"--csv SENTINEL get-master-addr-by-name mymaster", "*2\r\n$8\r\n10.0.0.1\r\n$4\r\n6379\r\n", "\"10.0.0.1\",\"6379\"\n"},
		{"--no-raw CLUSTER INFO", "$6\r\na:ok\r\n\r\n", "a:ok\r\n"},
		{"role", strings.Repeat("*1\r\n", resp.MaxReplyDepth) + "+master\r\n", "master\n"},
		{"shutdown nosave", "", ""},
	} {
		address := testenv.ServeOnLoopback(t, func(conn net.Conn) {
			defer conn.Close()
			_, _ = respclient.Read(bufio.NewReader(conn))
			fmt.Fprint(conn, row.reply)
		})
		var out strings.Builder
		if code := Run(strings.Fields(fmt.Sprint("-p ", address.Port, " ", row.line)), &out, &out); code != 0 || out.String() != row.want {
			t.Errorf("%s: exit code %d, output %q", row.line, code, &out)
		}
	}
}
