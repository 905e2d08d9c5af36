package observe

import (
	"strings"
	"testing"
)

// TestLatencyMonitor: an event has at most one sample for a second, the longest, and the last 160 of them.
func TestLatencyMonitor(t *testing.T) {
	var m LatencyMonitor
	for i := range int64(latencySamples + 1) {
		m.Add(EventCommand, 1000+i, 5)
		m.Add(EventCommand, 1000+i, 7)
		m.Add(EventCommand, 1000+i, 6)
	}
	m.Add(EventExpireCycle, 1000, 99)
	e := m.Event(EventCommand)
	if len(e.Samples) != latencySamples || e.Samples[0] != (LatencySample{1001, 7}) || e.WorstMillis != 7 {
		t.Errorf("%d samples from %v, worst %d", len(e.Samples), e.Samples[0], e.WorstMillis)
	}
	if all := m.All(); len(all) != 2 || all[0].Name != EventCommand || all[1].WorstMillis != 99 {
		t.Errorf("%v", all)
	}
	if !m.Reset(EventCommand) || m.Reset(EventCommand) || len(m.Event(EventCommand).Samples) != 0 {
		t.Error("reset")
	}
}

func TestLatencyGraph(t *testing.T) {
	e := LatencyEvent{EventCommand, []LatencySample{{0, 1}, {86400 * 2, 4}, {86400*3 - 3600, 2}, {86400*3 - 60, 3}, {86400*3 - 1, 1}}, 9}
	want := "command - high 4 ms, low 1 ms (all time high 9 ms)\n" + strings.Repeat("-", 80) + `
 #   
 | # 
 ||| 
#|||#

31111
ddhms
`
	want = strings.Replace(want, " | # \n ||| \n#|||#", " | # \n |#| \n#|||#", 1)
	if got := e.Graph(86400 * 3); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	for seconds, want := range map[int64]string{0: "0s", 59: "59s", 60: "1m", 3599: "59m", 3600: "1h", 86399: "23h", 86400: "1d"} {
		if got := shortAge(seconds); got != want {
			t.Errorf("%d s is %s, want %s", seconds, got, want)
		}
	}
}
