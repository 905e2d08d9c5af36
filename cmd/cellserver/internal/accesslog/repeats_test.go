package accesslog

import (
	"fmt"
	"strings"
	"testing"
)

func TestLinesThatMayRepeatARequest(t *testing.T) {
	const (
		start  = "ts=1773489600 ip=1.2.3.4 "
		access = start + "method=GET path=/a "
		other  = "ts=1773489600 ip=5.6.7.8 method=GET path=/b "
	)
	var many string
	for i := range surveyLines {
		many += fmt.Sprintf("ts=1773489600 ip=1.2.4.%d method=GET path=/b status=200 trace_id=t%d\n", i%200, i)
	}
	for _, test := range []struct {
		name  string
		files []string
		want  string
	}{
		{"start and end", []string{access + "trace_id=x\n" + access + "trace_id=x"}, "1 of the 2 calls came from a line that follows one with the same trace_id"},
		{"interleaved", []string{access + "req.id=1\n" + other + "req.id=2\n" + access + "req.id=1\n" + other + "req.id=2"}, "2 of the 4 calls"},
		{"after the survey", []string{many + access + "trace_id=x\n" + access + "trace_id=x status=200"}, "same trace_id"},
		{"two files", []string{access + "correlationId=x", zipped(start + "path=/a correlation_id=x")}, "same correlation_id"},
		{"CSV", []string{"ts,ip,Request ID\n1773489600,a,x\n1773489601,a,x"}, "same 'Request ID'"},
		{"a firewall's line", []string{many + start + "path=/a"}, "1 of the 1,001 calls came from a line without method"},
		{"another spelling", []string{access + "\nts=1773489600 IP=1.2.3.4 path=/a"}, "--method"},
		{"empty methods", []string{"ts,ip,method\n1773489600,a,GET\n1773489600,a,"}, "--path /"},
		{"a start without a status", []string{access + "\n" + access + "res.statusCode=200"}, "without res.statusCode"},
		{"a start without a duration", []string{access + "\n" + access + "took=5ms"}, "without took"},

		{"one line each", []string{many}, ""},
		{"a trace with two paths", []string{access + "trace_id=x\n" + other + "trace_id=x"}, ""},
		{"a trace with two methods", []string{access + "trace_id=x\n" + start + "method=PUT path=/a trace_id=x"}, ""},
		{"a trace with two requests", []string{access + "trace_id=x request_id=1\n" + access + "trace_id=x request_id=2"}, ""},
		{"no trace", []string{access + "trace_id=x\n" + strings.Repeat(access+"trace_id=0000\n"+access+"trace_id=-\n", 2)}, ""},
		{"a counter after a restart", []string{access + "reqId=1\nts=1773499600 ip=1.2.3.4 method=GET path=/a reqId=1"}, ""},
		{"a malformed request", []string{requests(strings.Fields(strings.Repeat("GET ", 10) + "-")...)}, ""},
		{"an error's status", []string{strings.Repeat(access+"\n", 9) + access + "error.status=502"}, ""},
		{"an aborted request", []string{`{"ts":1773489600,"ip":"a","status":200}` + "\n" + `{"ts":1773489600,"ip":"b","status":null}`}, ""},
	} {
		l, _, err := read(Options{}, test.files...)
		if err != nil || l.Skips != nil {
			t.Fatalf("%s: got %v, %v; want every line to count", test.name, l.Skips, err)
		}
		if got := l.repeats.warning(l.Calls); !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestMethodLeavesOutAFirewallsLines(t *testing.T) {
	const log = "ts=1773489600 ip=1.2.3.4 method=GET path=/a txid=x\nts=1773489600 ip=1.2.3.4 path=/a txid=x\n"
	l := checkReading(t, Options{Methods: []string{"GET"}}, log, "1.2.3.4@0s*1")
	if got := l.repeats.warning(l.Calls); got != "" {
		t.Errorf("--method leaves %q", got)
	}
}
