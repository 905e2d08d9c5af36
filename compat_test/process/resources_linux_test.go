package compat_test

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/respclient"
	"github.com/cellserver/cellserver/internal/testenv"
)

// abuseMemoryBound is how much memory hostile connections may cost, in bytes: the 256 MiB of replies that the server keeps for
// clients that do not read, plus half as much for garbage that is not collected yet.
const abuseMemoryBound = 256<<20 + 128<<20

// TestAbuseIsBounded: beside hundreds of hostile connections, another client is answered and the
// memory accounted to clients stays within its bound.
func TestAbuseIsBounded(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, frontEnd := range frontEnds {
		t.Run(strings.Join(frontEnd, ""), func(t *testing.T) {
			p := start(t, frontEnd...)
			openHostile(p)
			pingUntil(p, time.Now().Add(time.Second))
			client, held := goRedis(t, p, nil), 0
			waitFor(t, "unread replies pile up", func() bool {
				held = infoNumber(t, client, "mem_clients_normal")
				return held > 1<<20
			})
			if held > abuseMemoryBound {
				t.Errorf("clients hold %d MiB", held>>20)
			}
		})
	}
}

func BenchmarkAbuse(b *testing.B) {
	for _, frontEnd := range frontEnds {
		b.Run("io"+strings.Join(frontEnd, ""), func(b *testing.B) {
			for b.Loop() {
				p := start(b, frontEnd...)
				before := residentBytes(b, p.command.Process.Pid)
				openHostile(p)
				pings := pingUntil(p, time.Now().Add(time.Second))
				grown := peakResidentBytes(b, p.command.Process.Pid) - before
				testenv.Report(b, millis(pings[len(pings)*9/10]), 100, "ms-p90")
				testenv.Report(b, mebibytes(grown), mebibytes(abuseMemoryBound), "MiB-grown")
			}
		})
	}
}

func millis(d time.Duration) float64 { return d.Seconds() * 1000 }

func mebibytes(bytes int) float64 { return float64(bytes) / (1 << 20) }

// openHostile opens hundreds of hostile connections.
func openHostile(p *process) {
	echoes := bytes.Repeat(respclient.Append(nil, "ECHO", strings.Repeat("x", 1000)), 5000)
	for i := range 200 {
		nc := p.dial()
		switch i % 3 {
		case 0:
			_, _ = io.WriteString(nc, "*3\r\n$3\r\nSET\r\n$500000000\r\n"+strings.Repeat("x", 1000))
		case 1: // never reads
			go nc.Write(echoes)
		case 2:
			go trickle(nc, encode("CL.THROTTLE", "slow", "5", "100", "1"))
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
	for _, frontEnd := range frontEnds {
		b.Run("io"+strings.Join(frontEnd, ""), func(b *testing.B) {
			p := start(b, append(frontEnd, "--shards", "2")...)
			occupy(b, p.address, 0, 1000, "CL.THROTTLE key%d 100 1 3600\r\n")
			time.Sleep(200 * time.Millisecond)
			before := processTime(b, p.command.Process.Pid)
			for b.Loop() {
				time.Sleep(time.Second)
			}
			used := processTime(b, p.command.Process.Pid) - before
			testenv.Report(b, 100*used.Seconds()/b.Elapsed().Seconds(), 2, "%core")
		})
	}
}

// processTime returns the processor time of a process.
func processTime(t testing.TB, pid int) (total time.Duration) {
	t.Helper()
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		t.Fatal(err)
	}
	for _, thread := range threads {
		schedstat, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/schedstat", pid, thread.Name()))
		if err != nil {
			continue // it has ended
		}
		var nanos int64
		if _, err := fmt.Sscan(string(schedstat), &nanos); err != nil {
			t.Fatal(err)
		}
		total += time.Duration(nanos)
	}
	return total
}

// BenchmarkScrapeCost: asking for all metrics once a second should take less than half a percent of a core.
func BenchmarkScrapeCost(b *testing.B) {
	port := testenv.FreePort(b)
	p := start(b, "--shards", "2", "--metrics-port", fmt.Sprint(port))
	occupy(b, p.address, 50, 10_000, "CL.THROTTLE key%d 100 1 3600\r\n")
	before := processTime(b, p.command.Process.Pid)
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
	used := processTime(b, p.command.Process.Pid) - before
	testenv.Report(b, millis(used)/float64(b.N), 5, "ms-CPU/scrape")
}

// TestMemoryPerKey fills the server as a client would and checks the memory that it accounts for.
func TestMemoryPerKey(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	keys := testenv.Size(200_000, 2_000_000)
	p := start(t, "--shards", "1")
	fillWithKeys(t, p, keys)
	const least = 16 + 8 // the name and the TAT
	if perKey := infoNumber(t, goRedis(t, p, nil), "used_memory_dataset") / keys; perKey < least || perKey > 48 {
		t.Errorf("%d bytes a key", perKey)
	}
}

func BenchmarkMemoryPerKey(b *testing.B) {
	keys := testenv.Size(1_000_000, 10_000_000)
	for b.Loop() {
		p := start(b, "--shards", "1")
		testenv.Report(b, float64(fillWithKeys(b, p, keys))/float64(keys), 48, "B-RSS/key")
		p.kill()
	}
}

// fillWithKeys sets keys of 16 bytes and returns the growth of the server's RSS.
func fillWithKeys(t testing.TB, p *process, keys int) (grown int) {
	before := residentBytes(t, p.command.Process.Pid)
	nc := p.dial()
	go func() {
		out := bufio.NewWriterSize(nc, 1<<16)
		defer out.Flush()
		for i := range uint64(keys) {
			fmt.Fprintf(out, "*3\r\n$3\r\nSET\r\n$16\r\n%016x\r\n$19\r\n4102444800000000000\r\n", i*2654435761)
		}
	}()
	in := bufio.NewReaderSize(nc, 1<<16)
	for range keys {
		if reply, err := readReply(in); reply != "OK" {
			t.Fatal(reply, err)
		}
	}
	return residentBytes(t, p.command.Process.Pid) - before
}

// residentBytes returns the memory of a process, by Linux's account.
func residentBytes(t testing.TB, pid int) int {
	t.Helper()
	statm, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		t.Fatal(err)
	}
	var size, resident int
	if _, err := fmt.Sscan(string(statm), &size, &resident); err != nil {
		t.Fatal(err)
	}
	return resident * os.Getpagesize()
}

// peakResidentBytes returns the most that residentBytes has ever been.
func peakResidentBytes(t testing.TB, pid int) int {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	var kibibytes int
	if _, err := fmt.Sscan(peak, &kibibytes); err != nil {
		t.Fatal(err)
	}
	return kibibytes << 10
}
