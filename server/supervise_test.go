package server

import (
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/server/internal/process"
)

// fakeSystemd has a server's messages to systemd arrive at a socket of the test's.
func fakeSystemd(t *testing.T) *net.UnixConn {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no such sockets")
	}
	folder, err := os.MkdirTemp("", "cell") // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(folder) })
	path := filepath.Join(folder, "notify")
	systemd, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { systemd.Close() })
	t.Setenv("NOTIFY_SOCKET", path)
	return systemd
}

func nextMessage(t *testing.T, systemd *net.UnixConn) string {
	t.Helper()
	message := make([]byte, 200)
	_ = systemd.SetReadDeadline(time.Now().Add(patience))
	n, err := systemd.Read(message)
	if err != nil {
		t.Fatal(err)
	}
	return string(message[:n])
}

// TestSystemdGivesTime: while a long load or snapshot gets on, systemd is asked not to end the server by force.
func TestSystemdGivesTime(t *testing.T) {
	systemd := fakeSystemd(t)
	s := newServer(t, func(c *Config) { c.Supervised = "auto" })
	load := newLoad(s)
	load.told = load.told.Add(-process.TellEvery)
	for range 2 { // the second time is too early
		if err := load.progress(3<<20, 5<<20); err != nil {
			t.Fatal(err)
		}
	}
	if got := nextMessage(t, systemd); got != "STATUS=Loading: 3 of 5 MB\nEXTEND_TIMEOUT_USEC=60000000\n" {
		t.Errorf("during a load: %q", got)
	}
	use, pieces := s.askingForTime(directly), 0
	for _, pause := range []time.Duration{0, process.TellEvery, 0} {
		time.Sleep(pause)
		if err := use(0, func() { pieces++ }); err != nil || pieces == 0 {
			t.Fatal(err, pieces)
		}
	}
	if got := nextMessage(t, systemd); got != process.NeedsTime || pieces != 3 {
		t.Errorf("during a snapshot: %q, %d pieces", got, pieces)
	}
	serve(t, s)
	if got := nextMessage(t, systemd); !strings.HasSuffix(got, "\nREADY=1\n") {
		t.Errorf("after the load: %q", got)
	}
	expectFields(dial(t, s), "server", map[string]string{"process_supervised": "systemd"})
	expectFields(dial(t, startServer(t, nil)), "server", map[string]string{"process_supervised": "no"})
}
