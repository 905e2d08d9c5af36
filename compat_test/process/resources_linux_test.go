package process_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// abuseMemoryBound is how much memory hostile connections may cost, in bytes: the 256 MiB of replies that the server keeps for
// clients that do not read, plus half as much for garbage that is not collected yet.
const abuseMemoryBound = 256<<20 + 128<<20

// TestAbuseIsBounded: beside hundreds of hostile connections, another client is answered and the
// memory accounted to clients stays within its bound.
func TestAbuseIsBounded(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, frontEnd := range harness.FrontEnds {
		t.Run(strings.Join(frontEnd, ""), func(t *testing.T) {
			p := harness.Start(t, frontEnd...)
			openHostile(p)
			harness.PingUntil(p, time.Now().Add(time.Second))
			client, held := harness.GoRedis(t, p, nil), 0
			harness.WaitFor(t, "unread replies pile up", func() bool {
				held = harness.InfoNumber(t, client, "mem_clients_normal")
				return held > 1<<20
			})
			if held > abuseMemoryBound {
				t.Errorf("clients hold %d MiB", held>>20)
			}
		})
	}
}

func BenchmarkAbuse(b *testing.B) {
	for _, frontEnd := range harness.FrontEnds {
		b.Run("io"+strings.Join(frontEnd, ""), func(b *testing.B) {
			for b.Loop() {
				p := harness.Start(b, frontEnd...)
				before := harness.ResidentBytes(b, p.Command.Process.Pid)
				openHostile(p)
				pings := harness.PingUntil(p, time.Now().Add(time.Second))
				grown := harness.PeakResidentBytes(b, p.Command.Process.Pid) - before
				testenv.Report(b, harness.Millis(pings[len(pings)*9/10]), 100, "ms-p90")
				testenv.Report(b, harness.Mebibytes(grown), harness.Mebibytes(abuseMemoryBound), "MiB-grown")
			}
		})
	}
}

// openHostile opens hundreds of hostile connections.
func openHostile(p *harness.Process) {
	echoes := bytes.Repeat(respclient.Append(nil, "ECHO", strings.Repeat("x", 1000)), 5000)
	for i := range 200 {
		nc := p.Dial()
		switch i % 3 {
		case 0:
			_, _ = io.WriteString(nc, "*3\r\n$3\r\nSET\r\n$500000000\r\n"+strings.Repeat("x", 1000))
		case 1: // never reads
			go nc.Write(echoes)
		case 2:
			go trickle(nc, harness.Encode("CL.THROTTLE", "slow", "5", "100", "1"))
		}
	}
}

// trickle sends a command over and over, a byte at a time, until the connection is closed.
func trickle(nc net.Conn, command string) {
	for i := 0; ; i++ {
		if _, err := io.WriteString(nc, command[i%len(command):][:1]); err != nil {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// BenchmarkIdleCost measures the CPU time of an idle server that has keys and a connection.
func BenchmarkIdleCost(b *testing.B) {
	for _, frontEnd := range harness.FrontEnds {
		b.Run("io"+strings.Join(frontEnd, ""), func(b *testing.B) {
			p := harness.Start(b, append(frontEnd, "--shards", "2")...)
			occupy(b, p.Address, 0, 1000, "CL.THROTTLE key%d 100 1 3600\r\n")
			time.Sleep(200 * time.Millisecond)
			before := harness.ProcessTime(b, p.Command.Process.Pid)
			for b.Loop() {
				time.Sleep(time.Second)
			}
			used := harness.ProcessTime(b, p.Command.Process.Pid) - before
			testenv.Report(b, 100*used.Seconds()/b.Elapsed().Seconds(), 2, "%core")
		})
	}
}

// BenchmarkScrapeCost: asking for all metrics once a second should take less than half a percent of a core.
func BenchmarkScrapeCost(b *testing.B) {
	port := testenv.FreePort(b)
	p := harness.Start(b, "--shards", "2", "--metrics-port", fmt.Sprint(port))
	occupy(b, p.Address, 50, 10_000, "CL.THROTTLE key%d 100 1 3600\r\n")
	before := harness.ProcessTime(b, p.Command.Process.Pid)
	for b.Loop() {
		response, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/metrics", port))
		if err != nil {
			b.Fatal(err)
		}
		text, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err != nil || !bytes.Contains(text, []byte("cellserver_keys")) {
			b.Fatalf("%s\n%v", text, err)
		}
	}
	used := harness.ProcessTime(b, p.Command.Process.Pid) - before
	testenv.Report(b, harness.Millis(used)/float64(b.N), 5, "ms-CPU/scrape")
}

// TestMemoryPerKey fills the server as a client would and checks the memory that it accounts for.
func TestMemoryPerKey(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	keys := testenv.Size(200_000, 2_000_000)
	p := harness.Start(t, "--shards", "1")
	harness.FillWithKeys(t, p, keys)
	const least = 16 + 8 // the name and the TAT
	if perKey := harness.InfoNumber(t, harness.GoRedis(t, p, nil), "used_memory_dataset") / keys; perKey < least || perKey > 48 {
		t.Errorf("%d bytes a key", perKey)
	}
}

func BenchmarkMemoryPerKey(b *testing.B) {
	keys := testenv.Size(1_000_000, 10_000_000)
	for b.Loop() {
		p := harness.Start(b, "--shards", "1")
		testenv.Report(b, float64(harness.FillWithKeys(b, p, keys))/float64(keys), 48, "B-RSS/key")
		p.Kill()
	}
}
