package unittest

import (
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// Systemd has the process's messages to systemd arrive at a socket of the test's. The result waits for
// the next one.
func Systemd(t *testing.T) (nextMessage func() string) {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no such sockets")
	}
	path := testenv.SocketPath(t)
	systemd, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { systemd.Close() })
	t.Setenv("NOTIFY_SOCKET", path)
	return func() string {
		t.Helper()
		message := make([]byte, 200)
		_ = systemd.SetReadDeadline(time.Now().Add(time.Minute))
		n, err := systemd.Read(message)
		if err != nil {
			t.Fatal(err)
		}
		return string(message[:n])
	}
}
