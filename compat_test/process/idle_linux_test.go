package process_test

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// maxWakeUps is how often the threads of a server that nobody calls may wake up, in a second. Redis's do so some 10 times.
const maxWakeUps = 12

// BenchmarkWakeUps counts how often a server that nobody calls wakes up, and Redis beside it.
func BenchmarkWakeUps(b *testing.B) {
	span := testenv.Size(2*time.Second, 5*time.Second)
	rows := []struct {
		name              string
		connections, keys int
		options           []string
	}{
		{name: "nothing to do", options: []string{"--save", ""}},
		{name: "1,000 connections", connections: 1000, options: []string{"--save", "", "--timeout", "300"}},
		{name: "1,000 connections and 1,000 keys", connections: 1000, keys: 1000, options: []string{"--save", "3600 1"}},
		{name: "a log", keys: 1000, options: []string{"--save", "", "--appendonly", "yes"}},
	}
	for _, row := range rows {
		b.Run(row.name, func(b *testing.B) {
			p := harness.Start(b, append([]string{"--shards", "2"}, row.options...)...)
			pid, redis := p.Command.Process.Pid, realredis.Start(b, row.options...)
			occupy(b, p.Address, row.connections, row.keys, "CL.THROTTLE key%d 100 1 3600\r\n")
			occupy(b, redis.Address, row.connections, row.keys, "SET key%d 1 EX 3600\r\n")
			time.Sleep(5 * time.Second) // until the loops have stopped ticking
			ours, theirs, used := wakeUps(b, pid), wakeUps(b, redis.PID), harness.ProcessTime(b, pid)
			for b.Loop() {
				time.Sleep(span)
			}
			seconds := b.Elapsed().Seconds()
			testenv.Report(b, float64(wakeUps(b, pid)-ours)/seconds, maxWakeUps, "wakeups/s")
			testenv.Report(b, 100*(harness.ProcessTime(b, pid)-used).Seconds()/seconds, 0.3, "%core")
			b.ReportMetric(float64(wakeUps(b, redis.PID)-theirs)/seconds, "Redis-wakeups/s")
		})
	}
}

// occupy opens connections that say nothing and last as long as the test, and makes keys.
func occupy(t testing.TB, address string, connections, keys int, command string) {
	t.Helper()
	for range connections {
		dialUntilEnd(t, address)
	}
	nc := dialUntilEnd(t, address)
	var commands strings.Builder
	for i := range keys {
		fmt.Fprintf(&commands, command, i)
	}
	if _, err := nc.Write([]byte(commands.String())); err != nil {
		t.Fatal(err)
	}
	in := bufio.NewReader(nc)
	for range keys {
		if _, err := harness.ReadReply(in); err != nil {
			t.Fatal(err)
		}
	}
}

func dialUntilEnd(t testing.TB, address string) net.Conn {
	t.Helper()
	nc, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	return nc
}

// wakeUps returns how often the threads of a process have gone to sleep by themselves, and so woke up again.
func wakeUps(t testing.TB, pid int) (total int) {
	t.Helper()
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		t.Fatal(err)
	}
	for _, thread := range threads {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/status", pid, thread.Name()))
		if err != nil {
			continue // it has ended
		}
		_, after, _ := strings.Cut(string(status), "\nvoluntary_ctxt_switches:")
		count := 0
		if _, err := fmt.Sscan(after, &count); err != nil {
			t.Fatal(err)
		}
		total += count
	}
	return total
}
