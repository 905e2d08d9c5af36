package process_test

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// greedyClients are ways in which a client has the server keep some 50 MB for it.
var greedyClients = map[string]func(nc net.Conn) error{
	"an argument that is not whole": func(nc net.Conn) error {
		_, err := io.WriteString(nc, "*2\r\n$4\r\nECHO\r\n$60000000\r\n"+strings.Repeat("x", 50_000_000))
		return err
	},
	"a transaction": func(nc net.Conn) error {
		return harness.Pipeline(nc, harness.Encode("MULTI")+strings.Repeat(harness.Encode("SET", "a", "1"), 300_000), 300_001)
	},
	"watched keys": func(nc net.Conn) error {
		for i := range 200 {
			if err := harness.Pipeline(nc, harness.Encode(numbered("WATCH", 1000*i, 1000)...), 1); err != nil {
				return err
			}
		}
		return nil
	},
	"subscriptions": func(nc net.Conn) error {
		for i := range 150 {
			if err := harness.Pipeline(nc, harness.Encode(numbered("SUBSCRIBE", 1000*i, 1000)...), 1000); err != nil {
				return err
			}
		}
		return nil
	},
}

// numbered is a command with so many different words.
func numbered(command string, first, n int) []string {
	words := []string{command}
	for i := range n {
		words = append(words, fmt.Sprint("word", first+i))
	}
	return words
}

// TestMemoryOfClosedClients: what clients had the server keep goes back to the system after they have gone.
func TestMemoryOfClosedClients(t *testing.T) {
	testenv.SkipUnlessAll(t)
	for kind, keep := range greedyClients {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			closeGreedyClients(t, keep)
		})
	}
}

func BenchmarkMemoryOfClosedClients(b *testing.B) {
	for kind, keep := range greedyClients {
		b.Run(kind, func(b *testing.B) {
			for b.Loop() {
				closeGreedyClients(b, keep).reportLeft(b)
			}
		})
	}
}

func closeGreedyClients(t testing.TB, keep func(net.Conn) error) memoryProbe {
	const clients, kept = 3, 80 << 20
	p := startMemoryProbe(t)
	var conns []net.Conn
	for range clients {
		nc := p.Dial()
		if err := keep(nc); err != nil {
			t.Fatal(err)
		}
		conns = append(conns, nc)
	}
	harness.WaitFor(t, "the clients take memory", func() bool { return p.grown() >= kept })
	for _, nc := range conns {
		nc.Close()
	}
	p.givesBack()
	return p
}

// TestMemoryOfFlushedScripts: what loaded scripts took goes back to the system after SCRIPT FLUSH.
func TestMemoryOfFlushedScripts(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	flushManyScripts(t)
}

func BenchmarkMemoryOfFlushedScripts(b *testing.B) {
	for b.Loop() {
		flushManyScripts(b).reportLeft(b)
	}
}

func flushManyScripts(t testing.TB) memoryProbe {
	p := startMemoryProbe(t)
	const scripts = 20_000
	var b strings.Builder
	for i := range scripts {
		b.WriteString(harness.Encode("SCRIPT", "LOAD", fmt.Sprint("return ", i, strings.Repeat(" ", 5000))))
	}
	nc := p.Dial()
	if err := harness.Pipeline(nc, b.String(), scripts); err != nil {
		t.Fatal(err)
	}
	if taken := p.grown(); taken <= leftBytes {
		t.Fatalf("they take %d MiB", taken>>20)
	}
	if err := harness.Pipeline(nc, harness.Encode("SCRIPT", "FLUSH"), 1); err != nil {
		t.Fatal(err)
	}
	p.givesBack()
	return p
}

// A memoryProbe is a server together with the memory that it had at its start.
type memoryProbe struct {
	*harness.Process
	client      *redis.Client
	mapped, rss int
}

func startMemoryProbe(t testing.TB) memoryProbe {
	p := harness.Start(t)
	client := harness.GoRedis(t, p, nil)
	return memoryProbe{p, client, harness.InfoNumber(t, client, "allocator_resident"), harness.ResidentBytes(t, p.Command.Process.Pid)}
}

// grown returns how many more bytes the server has from the system, by its allocator's account.
func (p memoryProbe) grown() int {
	return harness.InfoNumber(p.T, p.client, "allocator_resident") - p.mapped
}

// givesBack waits until the server has about as much memory as at its start.
func (p memoryProbe) givesBack() {
	p.T.Helper()
	harness.WaitFor(p.T, "the memory is given back", func() bool { return p.grown() <= leftBytes })
}

// reportLeft reports the growth of the RSS.
func (p memoryProbe) reportLeft(b *testing.B) {
	b.Helper()
	time.Sleep(200 * time.Millisecond) // givesBack returns while memory is still being released
	testenv.Report(b, harness.Mebibytes(harness.ResidentBytes(b, p.Command.Process.Pid)-p.rss), harness.Mebibytes(leftBytes), "MiB-left")
}
