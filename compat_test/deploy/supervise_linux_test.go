package deploy_test

import (
	"net"
	"os"
	"regexp"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestSystemd: systemd learns when the server serves, when it has reloaded its files, and when it ends, which is not before it can: where the
// last snapshot fails the server stays at work.
func TestSystemd(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	path := testenv.SocketPath(t)
	systemd, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer systemd.Close()
	expect := func(when, pattern string) {
		t.Helper()
		message := make([]byte, 200)
		_ = systemd.SetReadDeadline(time.Now().Add(harness.Patience))
		n, err := systemd.Read(message)
		if err != nil || !regexp.MustCompile("^"+pattern+"$").Match(message[:n]) {
			t.Errorf("%s: %q, %v", when, message[:n], err)
		}
	}
	dir := t.TempDir()
	p := harness.StartWithEnv(t, "NOTIFY_SOCKET="+path, "--supervised", "auto", "--dir", dir, "--appendonly", "no")
	expect("at the start", "STATUS=Ready to accept connections\nREADY=1\n")
	for range 2 {
		if err := p.Command.Process.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		expect("before a reload", `RELOADING=1\nMONOTONIC_USEC=[1-9]\d+\n`)
		expect("after it", `READY=1\n`)
	}
	client := harness.GoRedis(t, p, nil)
	harness.Throttle(t, client, "k", 15, 30, 3600)
	inTheWay := dir + "/temp-dump.rdb"
	if err := os.Mkdir(inTheWay, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := p.Command.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	expect("where the server can't end", `STATUS=Error trying to save the DB, can't exit.\n`)
	harness.Throttle(t, client, "k", 15, 30, 3600)
	if err := client.ConfigSet(t.Context(), "shutdown-on-sigterm", "force").Err(); err != nil {
		t.Fatal(err)
	}
	p.Stop(syscall.SIGTERM)
	expect("at the end", `STOPPING=1\nEXTEND_TIMEOUT_USEC=\d+\n`)
}
