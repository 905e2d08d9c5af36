package deploy_test

import (
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// startServerInPod starts the single pod of the chart with its pod's memory. If CELLSERVER_CGROUP
// names a control group that may get children, the kernel enforces the limit. Otherwise the server is
// given the settings that it would derive from that limit.
func startServerInPod(t *testing.T, more ...string) *harness.Process {
	port := testenv.FreePort(t)
	conf := filepath.Join(renderChart(t, "--set=single=true").mount("cellserver"), "cellserver.conf")
	arguments := append([]string{conf, "--port", fmt.Sprint(port), "--metrics-port", "0", "--requirepass", "x"}, more...)
	if parent := os.Getenv("CELLSERVER_CGROUP"); parent != "" {
		return harness.LaunchCommand(t, testenv.Command("/bin/sh", append(harness.InLimitedGroup(t, parent, harness.Binary(t, false)), arguments...)...), port)
	}
	return harness.Launch(t, false, port, append(arguments, "--maxmemory", "176mb", "--maxmemory-policy", "volatile-ttl"), "GOMEMLIMIT=224MiB")
}

// A server that is full of keys stays within its pod while thousands of TLS clients send a pipeline
// each and stay, and hundreds more never finish their handshake.
func TestFullServerWithTLSFitsItsPod(t *testing.T) {
	testenv.SkipUnlessAll(t)
	const clients, calls = 3000, 600
	files, tlsPort := harness.MakeCertificates(t), testenv.FreePort(t)
	p := startServerInPod(t, "--tls-port", fmt.Sprint(tlsPort), "--tls-cert-file", files.Certificate, "--tls-key-file", files.Key, "--tls-auth-clients", "no")
	admin := redis.NewClient(&redis.Options{Addr: p.Address, Password: "x", ReadTimeout: harness.Patience})
	defer admin.Close()
	harness.WaitFor(t, "the server has loaded", func() bool { return admin.DBSize(t.Context()).Err() == nil })

	dial := func(address string) net.Conn {
		nc, err := net.DialTimeout("tcp", address, harness.Patience)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { nc.Close() })
		return nc
	}
	keys := 0
	callNewKeys := func(nc net.Conn, n int) {
		commands := respclient.Append(nil, "AUTH", "x")
		for range n {
			keys++
			commands = respclient.Append(commands, "CL.THROTTLE", fmt.Sprintf("usr:%012d", keys), "15", "1", "3600")
		}
		nc.SetDeadline(time.Now().Add(harness.Patience))
		// A client may be evicted at any time. If the server has ended, the next INFO says so.
		_ = harness.Pipeline(nc, string(commands), 1+n)
	}
	for filler := dial(p.Address); harness.InfoNumber(t, admin, "evicted_keys") == 0; {
		callNewKeys(filler, 100_000)
	}
	t.Logf("peak RSS with %d keys: %d MiB", keys, harness.PeakResidentBytes(t, p.Command.Process.Pid)>>20)

	config := &tls.Config{RootCAs: harness.RootsOf(t, files), ServerName: "localhost"}
	for range clients {
		callNewKeys(tls.Client(dial(testenv.Address(tlsPort)), config), calls)
	}
	if harness.InfoNumber(t, admin, "evicted_clients") == 0 {
		t.Error("no client is evicted")
	}
	t.Logf("peak RSS with %d clients left: %d MiB", harness.InfoNumber(t, admin, "connected_clients"), harness.PeakResidentBytes(t, p.Command.Process.Pid)>>20)

	// The beginning of a record of 16 KiB. These must fit into the listener's backlog.
	unfinished := "\x16\x03\x01\x40\x00" + strings.Repeat("\x01", 1000)
	for range 500 {
		fmt.Fprint(dial(testenv.Address(tlsPort)), unfinished)
	}
	p.Logs("the TLS handshakes in progress use all the memory that they may")
	callNewKeys(dial(p.Address), 100_000)

	peak := harness.PeakResidentBytes(t, p.Command.Process.Pid)
	if t.Logf("peak RSS with unfinished handshakes: %d MiB", peak>>20); peak > harness.PodBytes {
		t.Error("that is more than the pod has")
	}
}
