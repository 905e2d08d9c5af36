//go:build linux

package protocol_test

import (
	"context"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const (
	// fuzzMemoryBound is how much memory the rubbish of all connections may cost at a time, in bytes: some 40 MB, plus what a
	// script may use.
	fuzzMemoryBound = 256 << 20
	// fuzzers is how many connections send rubbish at a time.
	fuzzers = 12
)

// notFuzzed are the commands that by design do what the test calls a failure: end the server, stop it for a time, close
// connections, lock the test out, write files, or connect to other hosts.
var notFuzzed = []string{"shutdown", "debug", "client|kill", "client|pause", "config|set", "config|rewrite", "acl|setuser", "acl|deluser",
	"acl|save", "acl|load", "save", "bgsave", "bgrewriteaof", "replicaof", "slaveof", "failover", "migrate"}

// TestFuzzedConnections sends random bytes, random commands, truncated ones and corrupted ones from
// several connections at once. The server must not end or hang, and must answer a well-behaved client.
func TestFuzzedConnections(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, frontEnd := range harness.FrontEnds {
		t.Run("io"+strings.Join(frontEnd, ""), func(t *testing.T) { fuzzConnections(t, frontEnd) })
	}
}

func BenchmarkFuzzedConnections(b *testing.B) {
	for _, frontEnd := range harness.FrontEnds {
		b.Run("io"+strings.Join(frontEnd, ""), func(b *testing.B) {
			for b.Loop() {
				pings, grown := fuzzConnections(b, frontEnd)
				testenv.Report(b, harness.Millis(pings[len(pings)*999/1000]), 100, "ms-p99.9")
				testenv.Report(b, harness.Mebibytes(grown), harness.Mebibytes(fuzzMemoryBound), "MiB-grown")
			}
		})
	}
}

// fuzzConnections returns the sorted times of the PINGs sent meanwhile, and the peak growth of the RSS.
func fuzzConnections(t testing.TB, frontEnd []string) (pings []time.Duration, grown int) {
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	p := harness.Start(t, append(slices.Clone(frontEnd), "--shards", "2")...)
	before := harness.ResidentBytes(t, p.Command.Process.Pid)
	names := commandNames(t, p)
	until := time.Now().Add(testenv.Size(time.Second, 20*time.Second))
	var all sync.WaitGroup
	for number := range fuzzers {
		f := fuzzer{grammar{rand.New(rand.NewPCG(seed, uint64(number)))}, names}
		all.Go(func() {
			for more := true; more; more = time.Now().Before(until) && !t.Failed() {
				f.converse(t, p.Address)
			}
		})
	}
	pings = harness.PingUntil(p, until)
	all.Wait()
	select {
	case <-p.Ended:
		t.Fatalf("the server ended: %v\n%.3000s", p.Err, p.Stderr)
	default:
	}
	grown = harness.PeakResidentBytes(t, p.Command.Process.Pid) - before
	p.Stop(syscall.SIGTERM) // what it wrote on stderr would show
	return pings, grown
}

// commandNames asks the server for its commands, so that new ones are fuzzed too.
func commandNames(t testing.TB, p *harness.Process) (names []string) {
	t.Helper()
	all, err := harness.GoRedis(t, p, nil).Do(context.Background(), "COMMAND", "LIST").StringSlice()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range all {
		container, _, _ := strings.Cut(name, "|")
		if !slices.Contains(notFuzzed, name) && !slices.Contains(notFuzzed, container) {
			names = append(names, name)
		}
	}
	return names
}

// A fuzzer generates what a broken or hostile client sends.
type fuzzer struct {
	grammar
	names []string // of commands, "client|id" too
}

// converse opens a connection and sends rubbish, with or without reading what is answered, until it has enough or is cut.
func (f fuzzer) converse(t testing.TB, address string) {
	nc, err := net.Dial("tcp", address)
	if err != nil {
		t.Error(err)
		return
	}
	defer nc.Close()
	_ = nc.SetDeadline(time.Now().Add(time.Duration(1+f.IntN(300)) * time.Millisecond)) // ends the conversation if nothing else does
	if f.IntN(5) > 0 {
		go io.Copy(io.Discard, nc)
	}
	for range 1 + f.IntN(20) {
		if _, err := io.WriteString(nc, f.rubbish()); err != nil {
			return
		}
	}
}

func (f fuzzer) rubbish() string {
	switch f.IntN(6) {
	case 0:
		return f.bytes(1 + f.IntN(2000))
	case 1: // of the protocol's own bytes
		var b strings.Builder
		for range 1 + f.IntN(40) {
			b.WriteString(f.pick("*", "$", "\r\n", "\n", "1", "3", "-", "0", "9", "\"", "'", "\x00", "PING", "GET", " ", "+", "4294967296", "$5\r\nhello\r\n"))
		}
		return b.String()
	case 2: // torn
		pipeline := f.pipeline()
		return pipeline[:f.IntN(len(pipeline))]
	case 3: // damaged
		pipeline := []byte(f.pipeline())
		for range 1 + f.IntN(4) {
			pipeline[f.IntN(len(pipeline))] = byte(f.Uint32())
		}
		return string(pipeline)
	}
	return f.pipeline()
}

func (f fuzzer) bytes(n int) string {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(f.Uint32())
	}
	return string(b)
}

// pipeline is some commands: of the grammar, and any others with arguments of all kinds.
func (f fuzzer) pipeline() string {
	var b strings.Builder
	for range 1 + f.IntN(30) {
		var words []string
		if f.oneIn(2) {
			for _, word := range f.command() {
				words = append(words, fill(word, nil)...)
			}
		} else {
			words = strings.Split(f.names[f.IntN(len(f.names))], "|")
			for range f.IntN(6) {
				words = append(words, f.argument())
			}
		}
		b.WriteString(harness.Encode(words...))
	}
	return b.String()
}

func (f fuzzer) argument() string {
	switch f.IntN(8) {
	case 0:
		return f.key()
	case 1:
		return f.pick("0", "1", "-1", "10", "9223372036854775807", "-9223372036854775808", "18446744073709551615", "1e9", "+5", "007")
	case 2:
		return f.bytes(f.IntN(40))
	case 3:
		return strings.Repeat("x", 1<<f.IntN(17))
	case 4:
		return strings.ToUpper(f.pick("nx", "get", "match", "count", "type", "on", "off", "id", "keys", "async", "db", "replace", "prefix", "bcast"))
	case 5:
		return f.pick("*", "[", "k*", strings.Repeat("*a", 50), strings.Repeat("?", 100))
	}
	return f.pick("k1", "k2", "15", "30", "60")
}
