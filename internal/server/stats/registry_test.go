package stats

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/observe"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/resp"
)

// newRegistry returns a registry with two loops.
func newRegistry(t *testing.T, lines ...string) *Registry {
	c := unittest.Config(t, lines...)
	s := &Registry{
		Config: func() *config.Config { return c }, Clock: unittest.Clock(),
		Commands: command.NewTable(), Loops: []*Published{{}, {}}, Shards: []*Shard{{}, {}},
	}
	for _, p := range s.Loops {
		p.Init(len(command.All()))
	}
	return s
}

func reply(t *testing.T, s *Registry, line string) string {
	t.Helper()
	args := unittest.Words(line)
	handler := (*Registry).LatencyHistogram
	if name := s.Commands.Find(args).FullName(); name != "latency|histogram" {
		handler = Handlers[name]
	}
	return unittest.Reply(t, func(w *resp.Writer) { handler(s, args, w) })
}

// expect runs commands in order, each with the reply that it must get.
func expect(t *testing.T, s *Registry, steps [][2]string) {
	t.Helper()
	for _, step := range steps {
		if got := reply(t, s, step[0]); got != step[1] {
			t.Errorf("%s:\n got %s\nwant %s", step[0], got, step[1])
		}
	}
}

func TestSlowlog(t *testing.T) {
	s := newRegistry(t, "slowlog-max-len 11")
	for i := range int64(12) {
		s.AddSlow(observe.SlowCommand{
			UnixSeconds: 100 + i, Spent: 2500 * time.Microsecond, Words: []string{"DEL", "k"},
			Peer: "127.0.0.1:5", Client: "app",
		})
	}
	newest := func(n int) string {
		var entries []string
		for id := 11; id > 11-n; id-- {
			entries = append(entries, fmt.Sprintf(`[%d %d 2500 ["DEL" "k"] "127.0.0.1:5" "app"]`, id, 100+id))
		}
		return "[" + strings.Join(entries, " ") + "]"
	}
	expect(t, s, [][2]string{
		{"SLOWLOG LEN", "11"},
		{"SLOWLOG GET", newest(10)},
		{"SLOWLOG GET 1", newest(1)},
		{"SLOWLOG GET 0", "[]"},
		{"SLOWLOG GET -1", newest(11)},
		{"SLOWLOG GET -2", "-ERR count should be greater than or equal to -1"},
		{"SLOWLOG GET x", "-ERR count should be greater than or equal to -1"},
		{"SLOWLOG GET 1 2", "-" + resp.UnknownSubcommandOrArity("slowlog", []byte("GET"))},
		{"SLOWLOG RESET", "OK"},
		{"SLOWLOG LEN", "0"},
	})
}

func TestLatencyEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the time begins at 946684800
		s := newRegistry(t, "latency-monitor-threshold 5")
		s.AddEvent("command", 30*time.Millisecond)
		time.Sleep(2 * time.Second)
		s.AddEvent("command", 20*time.Millisecond)
		s.AddEvent("expire-cycle", 7*time.Millisecond)
		s.AddEvent("fast-command", 6*time.Millisecond)
		time.Sleep(3 * time.Second)
		var same observe.LatencyMonitor
		same.Add("command", 946684800, 30)
		same.Add("command", 946684802, 20)
		event := same.Event("command")
		expect(t, s, [][2]string{
			{"LATENCY LATEST", `[["command" 946684802 20 30] ["expire-cycle" 946684802 7 7] ["fast-command" 946684802 6 6]]`},
			{"LATENCY HISTORY command", "[[946684800 30] [946684802 20]]"},
			{"LATENCY HISTORY other", "[]"},
			{"LATENCY GRAPH command", fmt.Sprintf("%q", event.Graph(946684805))},
			{"LATENCY GRAPH other", "-ERR No samples available for event 'other'"},
			{"LATENCY RESET other command command", "1"},
			{"LATENCY RESET", "2"},
			{"LATENCY LATEST", "[]"},
			{"LATENCY DOCTOR", fmt.Sprintf("%q", new(observe.LatencyMonitor).Report(5))},
		})
	})
}

func TestLatencyHistogramAddsUpTheLoops(t *testing.T) {
	s := newRegistry(t)
	call := func(loop int, name string, calls int, each time.Duration, timed bool) {
		var tally observe.Tally
		tally.Count(s.Commands.Named([]byte(name)).Index, calls, time.Duration(calls)*each, timed)
		s.Loops[loop].Settle(&tally, 0)
	}
	call(0, "slowlog|len", 2, time.Microsecond, true)
	call(1, "slowlog|len", 3, 4*time.Microsecond, true)
	call(0, "ping", 1, time.Microsecond, false)
	const histogram = `["slowlog|len" ["calls" 5 "histogram_usec" [1 2 4 5]]]`
	expect(t, s, [][2]string{
		{"LATENCY HISTOGRAM", histogram},
		{"LATENCY HISTOGRAM SLOWLOG", histogram},
		{"LATENCY HISTOGRAM ping unknown", "[]"},
	})
}
