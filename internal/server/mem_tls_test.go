package server

import (
	"crypto/tls"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/netio"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// pipelineOverTLS makes a handshake on a new connection, and some calls in one pipeline. The connection
// stays open, but the client's half of TLS is garbage afterwards.
func pipelineOverTLS(t *testing.T, s *Server, config *tls.Config, calls int) {
	tc := tls.Client(dialTo(t, "tcp", testenv.Address(s.config().TLSPort)).Conn, config)
	c := newClient(t, tc)
	c.send(strings.Repeat(encode("CL.THROTTLE", "user:1234567", "15", "30", "60"), calls))
	for range calls {
		c.reply()
	}
}

// liveHeapBytes is heapBytes without what pools hold.
func liveHeapBytes() int {
	runtime.GC()
	return heapBytes()
}

// ranInOwnProcess runs the test in a new process, and returns false in that process. Timers keep the
// servers of earlier tests in this one's heap for a while, so it can shrink at any moment.
func ranInOwnProcess(t *testing.T) bool {
	const variable = "CELLSERVER_OWN_PROCESS"
	if os.Getenv(variable) != "" {
		return false
	}
	parallel(t)
	child := testenv.Command(os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), variable+"=1")
	if output, err := child.CombinedOutput(); err != nil || !strings.Contains(string(output), "--- PASS") {
		t.Errorf("%v\n%s", err, output)
	}
	return true
}

// TestTLSConnectionsAreChargedWhatTheyHold compares the charge with the heap, so it notices if a new
// version of crypto/tls keeps more. The charge may be higher, since it includes goroutines' stacks.
func TestTLSConnectionsAreChargedWhatTheyHold(t *testing.T) {
	testenv.SkipUnlessAll(t)
	if ranInOwnProcess(t) {
		return
	}
	a := newAuthority(t)
	a.sign("server", a.cert)
	pair, err := tls.LoadX509KeyPair(a.file("server.crt"), a.file("server.key"))
	if err != nil {
		t.Fatal(err)
	}
	kinds := map[string]struct {
		config *tls.Config
		calls  int
	}{
		"one call":      {&tls.Config{}, 1},
		"a certificate": {&tls.Config{Certificates: []tls.Certificate{pair}}, 1},
		"a large hello": {&tls.Config{NextProtos: strings.Fields(strings.Repeat(strings.Repeat("x", 250)+" ", 200))}, 1},
		"a pipeline":    {&tls.Config{MaxVersion: tls.VersionTLS12}, 300},
	}
	for _, frontEnd := range netio.FrontEnds() {
		s := startTLS(t, func(c *Config) { c.IO, c.Shards = frontEnd, 1 }, a.options("server", "optional"))
		for name, kind := range kinds {
			const connections = 40
			kind.config.InsecureSkipVerify = true
			pipelineOverTLS(t, s, kind.config, kind.calls) // for what the loop allocates once
			heap, charge := liveHeapBytes(), s.clientMemory()
			for range connections {
				pipelineOverTLS(t, s, kind.config, kind.calls)
			}
			held, charged := (liveHeapBytes()-heap)/connections, int(s.clientMemory()-charge)/connections
			if charged < held*3/4 || charged > held*4 {
				t.Errorf("%s, %s: a connection holds %d bytes and is charged %d", frontEnd, name, held, charged)
			}
		}
	}
}

// TestTLSClientsAreEvicted: TLS buffers count towards maxmemory-clients.
func TestTLSClientsAreEvicted(t *testing.T) {
	parallel(t)
	a := newAuthority(t)
	a.sign("server", a.cert)
	s := startTLS(t, nil, a.options("server", "no"))
	for range 8 {
		pipelineOverTLS(t, s, &tls.Config{InsecureSkipVerify: true}, 600)
	}
	c := dial(t, s)
	c.expect("CLIENT NO-EVICT ON", "OK")
	c.expect("CONFIG SET maxmemory-clients 128kb", "OK")
	eventually(t, "some are evicted", func() bool { return s.stats.Collect().EvictedClients > 0 && s.clientMemory() <= 128<<10 })
}
