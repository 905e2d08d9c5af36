package rediscli

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testenv"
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
		"":                                   "must be ping",
		"-a secret --raw incr ping":          "must be ping",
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
		{"", "\n", "unexpected reply"},
	} {
		address := testenv.ServeOnLoopback(t, func(conn net.Conn) {
			fmt.Fprint(conn, row.reply)
			_, _ = io.Copy(io.Discard, conn)
		})
		wantFailure(t, fmt.Sprint(row.options, " -p ", address.Port, " ping"), row.want)
	}
}
