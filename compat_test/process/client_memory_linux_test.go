package compat_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/internal/respclient"
	"github.com/cellserver/cellserver/internal/testenv"
)

// greedyClients are ways in which a client has the server keep some 50 MB for it.
var greedyClients = map[string]func(nc net.Conn) error{
	"an argument that is not whole": func(nc net.Conn) error {
		_, err := io.WriteString(nc, "*2\r\n$4\r\nECHO\r\n$60000000\r\n"+strings.Repeat("x", 50_000_000))
		return err
	},
	"a transaction": func(nc net.Conn) error {
		return pipeline(nc, encode("MULTI")+strings.Repeat(encode("SET", "a", "1"), 300_000), 300_001)
	},
	"watched keys": func(nc net.Conn) error {
		for i := range 200 {
			if err := pipeline(nc, encode(numbered("WATCH", 1000*i, 1000)...), 1); err != nil {
				return err
			}
		}
		return nil
	},
	"subscriptions": func(nc net.Conn) error {
		for i := range 150 {
			if err := pipeline(nc, encode(numbered("SUBSCRIBE", 1000*i, 1000)...), 1000); err != nil {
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

// pipeline sends commands while it reads their replies.
func pipeline(nc net.Conn, commands string, replies int) error {
	go io.WriteString(nc, commands)
	in := bufio.NewReader(nc)
	for range replies {
		if err := respclient.Skip(in); err != nil {
			return err
		}
	}
	return nil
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
		nc := p.dial()
		if err := keep(nc); err != nil {
			t.Fatal(err)
		}
		conns = append(conns, nc)
	}
	waitFor(t, "the clients take memory", func() bool { return p.grown() >= kept })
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
		b.WriteString(encode("SCRIPT", "LOAD", fmt.Sprint("return ", i, strings.Repeat(" ", 5000))))
	}
	nc := p.dial()
	if err := pipeline(nc, b.String(), scripts); err != nil {
		t.Fatal(err)
	}
	if taken := p.grown(); taken <= leftBytes {
		t.Fatalf("they take %d MiB", taken>>20)
	}
	if err := pipeline(nc, encode("SCRIPT", "FLUSH"), 1); err != nil {
		t.Fatal(err)
	}
	p.givesBack()
	return p
}

// A memoryProbe is a server together with the memory that it had at its start.
type memoryProbe struct {
	*process
	client      *redis.Client
	mapped, rss int
}

func startMemoryProbe(t testing.TB) memoryProbe {
	p := start(t)
	client := goRedis(t, p, nil)
	return memoryProbe{p, client, infoNumber(t, client, "allocator_resident"), residentBytes(t, p.command.Process.Pid)}
}

// grown returns how many more bytes the server has from the system, by its allocator's account.
func (p memoryProbe) grown() int { return infoNumber(p.t, p.client, "allocator_resident") - p.mapped }

// givesBack waits until the server has about as much memory as at its start.
func (p memoryProbe) givesBack() {
	p.t.Helper()
	waitFor(p.t, "the memory is given back", func() bool { return p.grown() <= leftBytes })
}

// reportLeft reports the growth of the RSS.
func (p memoryProbe) reportLeft(b *testing.B) {
	b.Helper()
	time.Sleep(200 * time.Millisecond) // givesBack returns while memory is still being released
	testenv.Report(b, mebibytes(residentBytes(b, p.command.Process.Pid)-p.rss), mebibytes(leftBytes), "MiB-left")
}
