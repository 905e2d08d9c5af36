package process_test

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// releaseWithoutErrorHistory is 0.8.0, which kept no errors of the last minute.
const releaseWithoutErrorHistory = "4c0dd91f"

// BenchmarkErrorReplyCost compares the CPU time of an error reply with 0.8.0's. The two servers take turns,
// and the figure is the median of the rounds.
func BenchmarkErrorReplyCost(b *testing.B) {
	const rounds, pipelines, depth = 41, 50, 400
	const app, nobody = "AUTH app x", "PING"
	for _, row := range []struct{ name, login, command string }{
		{"argument", app, "CL.THROTTLE k x 1 1"},
		{"arity", app, "CL.THROTTLE k"},
		{"type", app, "CL.THROTTLE text 1 1 1"},
		{"policy", app, "CL.CHECK k missing 1"},
		{"unknown", app, "ZADD k 1 a"},
		{"permission", app, "INCR k"},
		{"nologin", nobody, "CL.THROTTLE k 1 1 1"},
		{"nologin-unknown", nobody, "OPTIONS / HTTP/1.0"},
		{"password", app, "AUTH app wrong"},
		{"script", app, "EVAL error('no') 0"},
		{"noscript", app, "EVALSHA " + strings.Repeat("0", 40) + " 0"},
		{"noscript-new", app, "EVALSHA SHA 0"},
	} {
		b.Run(row.name, func(b *testing.B) {
			var pipeline string
			for i := range depth {
				pipeline += harness.Encode(strings.Fields(strings.ReplaceAll(row.command, " SHA ", fmt.Sprintf(" %040d ", i)))...)
			}
			old := erringServer(b, oldrelease.Server(b, releaseWithoutErrorHistory), row.login)
			current := erringServer(b, harness.Binary(b, false), row.login)
			var ratios []float64
			var spent time.Duration
			for b.Loop() {
				for range rounds {
					before, now := old(pipeline, pipelines, depth), current(pipeline, pipelines, depth)
					ratios, spent = append(ratios, float64(now)/float64(before)), spent+now
				}
			}
			slices.Sort(ratios)
			b.ReportMetric(float64(spent)/float64(len(ratios)*pipelines*depth), "ns-CPU/reply")
			testenv.Report(b, ratios[len(ratios)/2], 1.1, "times-0.8.0")
		})
	}
}

// erringServer starts a server. The function sends it a pipeline several times, expects so many errors for
// each, and returns the server's CPU time.
func erringServer(b *testing.B, binary, login string) func(pipeline string, times, errors int) time.Duration {
	port := testenv.FreePort(b)
	command := testenv.Command(binary, strings.Fields(fmt.Sprint("--shards 2 --requirepass admin --user app on >x ~* +@all -incr --port ", port))...)
	p := harness.LaunchCommand(b, command, port)
	conn := p.Dial()
	in := bufio.NewReader(conn)
	exchange := func(commands string, replies int) (last []byte) {
		_, err := io.WriteString(conn, commands)
		for ; replies > 0 && err == nil; replies-- {
			last, err = in.ReadSlice('\n')
		}
		if err != nil {
			b.Fatal(err)
		}
		return last
	}
	exchange("AUTH admin\r\nSET text a\r\nRESET\r\n"+login+"\r\n", 4)
	return func(pipeline string, times, errors int) time.Duration {
		before := harness.ProcessTime(b, p.Command.Process.Pid)
		for range times {
			if reply := exchange(pipeline, errors); reply[0] != '-' {
				b.Fatalf("got %q, want an error", reply)
			}
		}
		return harness.ProcessTime(b, p.Command.Process.Pid) - before
	}
}
