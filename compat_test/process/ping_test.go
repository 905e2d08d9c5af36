package process_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestPing: cellserver ping ends with 0 only if the server that the same arguments start serves, over each of its ways in.
func TestPing(t *testing.T) {
	files := harness.MakeCertificates(t)
	port, secured, socket := fmt.Sprint(testenv.FreePort(t)), fmt.Sprint(testenv.FreePort(t)), testenv.SocketPath(t)
	conf := filepath.Join(t.TempDir(), "cell.conf")
	content := "bind *\nrequirepass x\nport " + port + "\ntls-port " + secured + "\ntls-auth-clients no\ntls-cert-file " + files.Certificate + "\ntls-key-file " + files.Key
	if err := os.WriteFile(conf, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	var number int
	_, _ = fmt.Sscan(port, &number) // it was a number
	harness.StartAs(t, false, number, "--tls-port", secured, "--requirepass", "x", "--tls-auth-clients", "no", "--tls-cert-file", files.Certificate,
		"--tls-key-file", files.Key, "--unixsocket", socket)
	stranger, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer stranger.Close()
	go func() {
		for {
			conn, err := stranger.Accept()
			if err != nil {
				return
			}
			fmt.Fprint(conn, "HTTP/1.1 400 Bad Request\r\n")
		}
	}()
	_, strange, _ := net.SplitHostPort(stranger.Addr().String())
	const unwell = "cellserver: the server is not well: "
	for _, row := range []struct {
		password  string // in the environment
		arguments []string
		stderr    string // "": it is well
	}{
		{"", []string{conf}, ""},
		{"", []string{conf, "--port", "0"}, ""},
		{"x", []string{"--port", port}, ""},
		{"", []string{"--port", port}, ""}, // it wants a password, so it serves
		{"", []string{"--unixsocket", socket}, ""},
		{"y", []string{"--port", port}, unwell + "AUTH: WRONGPASS invalid username-password pair or user is disabled.\n"},
		{"", []string{"--port", fmt.Sprint(testenv.FreePort(t))}, unwell + "dial tcp 127.0.0.1:"},
		{"", []string{"--port", strange}, unwell + "PING: HTTP/1.1 400 Bad Request\n"},
		{"", []string{"--port", "0"}, unwell + "it listens nowhere\n"},
	} {
		t.Setenv("REDISCLI_AUTH", row.password)
		code, stdout, stderr := harness.ExitCode(t, append([]string{"ping"}, row.arguments...)...)
		if row.stderr == "" && (code != 0 || stdout != "PONG\n" || stderr != "") ||
			row.stderr != "" && (code != 1 || stdout != "" || !oneLine(stderr) || stderr[:min(len(stderr), len(row.stderr))] != row.stderr) {
			t.Errorf("%q, password %q: %d, %q, %q", row.arguments, row.password, code, stdout, stderr)
		}
	}
}
