package replay

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/accesslog"
)

// threeAtOnce returns three requests with the same stamp, whose %d is 1, 2 and 3.
func threeAtOnce(line string) string {
	return fmt.Sprintf(line+"\n", 1) + fmt.Sprintf(line+"\n", 2) + fmt.Sprintf(line+"\n", 3)
}

func startWarning(r report) string {
	for _, warning := range r.Warnings {
		if strings.Contains(warning, "If they are starts") {
			return warning
		}
	}
	return ""
}

func TestTimesThatMayBeStarts(t *testing.T) {
	const both = "1/1s refuses 0 calls of 0 callers. If they are starts, 1/1s refuses 2 calls of 1 caller."
	unknown := threeAtOnce(`{"time":"2026-03-14T12:00:00Z","ip":"203.0.113.1","duration_ms":%d000}`)
	for _, test := range []struct {
		log, option, want string
	}{
		{unknown, "--rule=1/1s", both + " For starts add --duration none, and for ends --duration duration_ms"},
		{threeAtOnce(`ts=1773489600.5 ip=2001:db8::1 latency=%ds`), "--rule=1/1s", both},
		{threeAtOnce(`{"@timestamp":1773489600,"source":{"ip":"203.0.113.1"},"event":{"duration":%d000000000}}`), "--rule=1/1s", both},
		{threeAtOnce(`time=1773489600 ip=203.0.113.1 request_time=%d.000`), "--rule=1/1s", both},
		{threeAtOnce(`time=1773489600 ip=203.0.113.1 responseTime=%d000`), "--rule=1/1s", both},
		{threeAtOnce(`203.0.113.1 - - [14/Mar/2026:12:00:00 +0000] "GET /" 200 5 "-" "x" duration_ms=%d000`), "--rule=1/1s", both},
		{unknown, "--count=5", "in one second is 1. If they are starts, the highest peak in one second is 3."},
		{unknown, "--policy-file=" + fileWith(t, "api second 1/1s\n"), "If they are starts, api refuses 2 calls"},
		{unknown, "--policy-file=" + fileWith(t, "api second 1/1s shadow\n"), "second in shadow would refuse 2"},

		// Both readings agree, or the user has chosen one.
		{unknown, "--rule=1/1m", ""},
		{unknown, "--duration=none", ""},
		{unknown, "--duration=duration_ms", ""},
		// The fields show which it is.
		{threeAtOnce(`start_time=1773489600 ip=203.0.113.1 duration_ms=%d000`), "--rule=1/1s", ""},
		{threeAtOnce(`time=1773489600 remote_addr=203.0.113.1 request_time=%d.000`), "--rule=1/1s", ""},
		{threeAtOnce(`time=1773489600 ip=203.0.113.1 res.statusCode=200 responseTime=%d000`), "--rule=1/1s", ""},
		{threeAtOnce(`203.0.113.1 - - [14/Mar/2026:12:00:00 +0000] "GET /" 200 5 "-" "x" %d.000`), "--rule=1/1s", ""},
		{threeAtOnce(`msec=1773489600.000 ip=203.0.113.1 duration_s=%d`), "--rule=1/1s", ""},
		{threeAtOnce(`{"ts":1773489600,"logger":"http.log.access","request":{"remote_ip":"203.0.113.1"},"duration":%d}`), "--rule=1/1s", ""},
		{threeAtOnce(`2026-03-14T12:00:00Z heroku[router]: fwd="203.0.113.1" service=%d000ms`), "--rule=1/1s", ""},
		{threeAtOnce(`203.0.113.1 1773489600 %d`), "--log-format=%a %{end:sec}t %T", ""},
	} {
		got := startWarning(reportOn(t, test.log, test.option))
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%s on %q: got %q, want %q", test.option, test.log, got, test.want)
		}
	}
}

// The log is long enough for the window of sorting to move, and only its last file has durations.
func TestSecondFigureIsThatOfDurationNone(t *testing.T) {
	random, rows := rand.New(rand.NewPCG(1, 2)), []byte("ts,ip,took_ms\n")
	for i := range int64(2*accesslog.SortWindow + 5000) {
		rows = fmt.Appendf(rows, "%d,u%d,%d\n", 1773489600000+10*i, random.IntN(100), random.IntN(3000))
	}
	args := []string{"--rule=2/1s", fileWith(t, "ts,ip\n1773489600,a\n")}
	got := startWarning(reportOn(t, string(rows), args...))
	o := reportOn(t, string(rows), append(args, "--duration=none")...).Rules[0]
	if want := "starts, 2/1s refuses " + number(o.RefusedCalls) + " calls"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
