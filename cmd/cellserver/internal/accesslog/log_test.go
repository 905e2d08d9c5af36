package accesslog

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	noon = 1773489600 // 2026-03-14 12:00:00 UTC
	tail = ` [14/Mar/2026:13:00:00 +0100] "GET /a?b HTTP/1.1" 200 5`
	good = "1.2.3.4 - -" + tail + "\n"
)

func read(o Options, contents ...string) (l *Log, calls []Call, err error) {
	var inputs []Input
	for _, content := range contents {
		inputs = append(inputs, Input{"f", func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(content)), nil }})
	}
	l = &Log{Options: o}
	err = l.Read(inputs, func(next []Call) error {
		calls = append(calls, next...)
		return nil
	})
	return l, calls, err
}

func zipped(text string) string {
	var b strings.Builder
	w := gzip.NewWriter(&b)
	io.WriteString(w, text)
	w.Close()
	return b.String()
}

// want has each call as caller@time*cost, and each skip as !first+lines. Or it is a part of the error.
var readings = []struct{ by, content, want string }{
	{"", good, "1.2.3.4@0s*1"},
	{"", zipped(good), "1.2.3.4@0s*1"},
	{"", zipped(good)[:40], "cut off"},
	{"", "example.com:443 2001:db8::1 - -" + tail, "2001:db8::/64@0s*1"},
	{"", "::ffff:1.2.3.4 - -" + tail, "1.2.3.4@0s*1"},
	{"", "6.6.6.6, 5.5.5.5, 10.0.0.1 - -" + tail, "5.5.5.5@0s*1"},
	{"user", good + "1.2.3.4 - a [b]" + tail, "1.2.3.4@0s*1 a [b]@0s*1"},
	{"extra1", "1.2.3.4 - -" + tail + ` "-" "a \" b\\" "5.5.5.5"`, "5.5.5.5@0s*1"},
	{"org", "1.2.3.4 - -" + tail + ` "-" "org=no" rt=1 org="k 1"`, "k 1@0s*1"},
	{"", good[2:] + good, "1.2.3.4@0s*1 !1+1"},
	{"", good + good[:20] + good, "1.2.3.4@0s*1 !2+1"},
	{"", good + good[:50] + good, "1.2.3.4@0s*1 !2+1"},
	{"", `{"ts":1,"msg":"up"}` + "\n" + `{"ts":1773489600.25,"request":{"client_ip":"1.2.3.4"}}`, "1.2.3.4@250ms*1 !1+1"},
	{"", `{"start_time":"2026-03-14T12:00:01.5Z","downstream_remote_address":"1.2.3.4:99"}`, "1.2.3.4@1.5s*1"},
	{"x_org", `{"ts":1.773489600001e12, "a":[{},null], "headers":{"X-Org":["\u00e9"]}}`, "é@1ms*1"},
	{"id", `{"ts":1773489600000001,"id":9007199254740993}`, "9007199254740993@1µs*1"},
	{"id", `{"ts":1773489600,"ip":"a"}`, `no field "id" among: ts, ip`},
	{"", "Export\r\nDate;Time;Client IP\r\n14.03.2026;12:00:02;\"a\r\n\"\"b\"\r\n;;\r\n", "a\n\"b@2s*1 !1+1"},
	{"", "ip,time\rb,2026-03-14 14:00:01+02\ra,3/14/2026 12:00 PM\r", "a@0s*1 b@1s*1"},
	{"", "\xff\xfe" + strings.Join(strings.Split("ip\tts\na\t1773489600\n", ""), "\x00") + "\x00", "a@0s*1"},
	{"", strings.Join(strings.Split(good+good, ""), "\x00") + "\x00", "line 1 has a zero byte, as in UTF-16 without a byte order mark, in column 2"},
	{"", "hello\ncaf\xe9\n", "line 2 has a byte that is not UTF-8 (0xE9) in column 4"},
	{"id", "\ufeffid,ts\nm\xfcller,1773489600\n", "m\xfcller@0s*1"},
	{"", "\ufeff" + `[{"ts":1773489600,"ip":"a"}]`, "a@0s*1"},
	{"", "ip,time\na,04/03/2026 12:00:00\n", "with the day or with the month"},
	{"", "ip,time\na,1.77E+09\na,2026-03-14\na,2026-03-14 12:00:00 CST\n", "3 lines without a readable date"},
	{"", "ip,ts\na,1773489600\n\"b,1773489600\n", "a@0s*1 !3+1"},
	{"", "OK\n" + `1773489600.000001 [2 [::1]:5] "cl.throttle" "a\x41" "1" "1" "1" "7"`, "aA (db 2)@1µs*7"},
	{"", "caller,kind,ts\n1.2.3.4:login,client,1773489600\n", "1.2.3.4:login@0s*1"},
	{"org", "#Fields: ts org n\n1773489600 \"a \"\"b\"\"\" 1\n1773489600 \"b\"\n1773489600 c 1 2\n1773489600 d 1\n", `a "b"@0s*1 d@0s*1 !3+2`},
	{"", "hello\n", "found no common"},
	{"", "", "found no calls"},
	{"", strings.Repeat(good+good+"x\n", 11), "11 lines cut off or in another format, first at line 3"},
}

func TestReadings(t *testing.T) {
	for _, test := range readings {
		checkReading(t, Options{By: test.by}, test.content, test.want)
	}
}

func checkReading(t *testing.T, o Options, content, want string) *Log {
	t.Helper()
	l, calls, err := read(o, content)
	var words []string
	for _, c := range calls {
		words = append(words, fmt.Sprintf("%s@%v*%d", l.Callers[c.Caller], time.Duration(c.Nanos-noon*1e9), c.Cost))
	}
	for _, s := range l.Skips {
		words = append(words, fmt.Sprintf("!%d+%d", s.Line, s.Lines))
	}
	if got := strings.Join(words, " "); err == nil && got != want || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%.400q: got %.200q, %v; want %q", content, got, err, want)
	}
	return l
}

func TestCosts(t *testing.T) {
	for text, want := range map[string]string{
		"5": "5 <nil>", "5,00": "5 <nil>", "6.5E+02": "650 <nil>", "1000000000000": "1000000000000 <nil>", "1000000000001": "whole number",
		"1.5": "whole number", "NaN": "whole number", "": "whole number", "1.000": "separator", "1,200": "separator",
	} {
		if got := fmt.Sprintln(parseCost(text)); !strings.Contains(got, want) {
			t.Errorf("%q: %s", text, got)
		}
	}
}

func TestLongLines(t *testing.T) {
	padded := func(n int) string { return good[:len(good)-1] + strings.Repeat(" ", n-len(good)+1) + "\n" }
	l, _, err := read(Options{}, padded(MaxLineBytes)+padded(MaxLineBytes+1)+padded(20*MaxLineBytes)+good)
	if err != nil || l.Calls != 2 || !slices.Equal(l.Skips, []Skip{{string(errLong), 2, "f", 2}}) {
		t.Error(l.Calls, l.Skips, err)
	}
}

// A stamp from the future holds no file back, and one from before the window is late.
func TestMerging(t *testing.T) {
	const lines = SortWindow + 5000
	file := []byte("ip,ts\nfuture,1999999999\n")
	for i := range lines {
		file = fmt.Appendf(file, "a,%d\n", noon+i/100)
	}
	l, calls, err := read(Options{}, string(file), fmt.Sprintf("%slate,%d\n", file, noon))
	if err != nil || len(calls) != 2*lines+2 || !slices.IsSortedFunc(calls, byTime) || len(l.Callers) != 2 ||
		!slices.Equal(l.Skips, []Skip{{string(errLate), 1, "f", lines + 3}}) {
		t.Error(len(calls), l.Skips, err)
	}
}

// testdata/README.md says which requests the servers have logged.
func TestRealLogs(t *testing.T) {
	for name, forwarded := range map[string]string{
		"nginx": "extra1", "nginx-json": "http_x_forwarded_for", "apache": "extra1", "apache-vhost": "", "apache-common": "",
		"caddy": "request.headers.X-Forwarded-For", "traefik": "", "traefik-json": "",
	} {
		content, err := os.ReadFile("testdata/" + name + ".txt")
		if err != nil {
			t.Fatal(err)
		}
		l, _, err := read(Options{}, string(content))
		if err != nil || forwarded != "" && (len(l.Callers) != 4 || l.By[0] != forwarded) {
			t.Error(name, l.Callers, l.By, err)
		}
		l, _, err = read(Options{Forwarded: None}, string(content))
		if err != nil || l.Calls != 4 || l.faults != 0 || !slices.Equal(l.Callers, []string{"127.0.0.1"}) {
			t.Error(name, l.Calls, l.Callers, l.Skips, err)
		}
		l, _, err = read(Options{By: forwarded, Methods: []string{"post"}, Paths: []string{"/api/"}}, string(content))
		if err != nil || l.Calls != 1 || forwarded != "" && l.Callers[0] != "203.0.113.1" {
			t.Error(name, l.Calls, l.Callers, err)
		}
	}
	content, _ := os.ReadFile("testdata/monitor.txt")
	l, calls, err := read(Options{}, string(content))
	if err != nil || !slices.Equal(l.Callers, []string{"user123", "é \"x\"\n"}) || calls[1].Cost != 3 || l.Skips != nil {
		t.Error(l.Callers, calls, l.Skips, err)
	}
}

func FuzzRead(f *testing.F) {
	for _, test := range readings {
		f.Add(test.by, test.content)
	}
	for _, content := range oneRequest {
		f.Add("", content)
	}
	for _, prefix := range prefixes {
		f.Add("", prefix+good)
	}
	for _, test := range choices {
		f.Add(test.options.By, test.content)
	}
	f.Fuzz(func(t *testing.T, by, content string) {
		l, calls, err := read(Options{By: by}, content)
		if err == nil && (int64(len(calls)) != l.Calls || !slices.IsSortedFunc(calls, byTime)) {
			t.Error(l.Calls, calls)
		} else if err == nil {
			warningsOf(l, calls) // must not panic
		}
	})
}

// Any text in another field, properly quoted, leaves the caller as it is.
func FuzzQuotedText(f *testing.F) {
	f.Add(`\", "ip":"6.6.6.6"} ] " 200 5`)
	f.Fuzz(func(t *testing.T, text string) {
		inJSON, _ := json.Marshal(text)
		check := func(as format, name, line string) {
			as.split(nil, []byte(text)) // must not panic
			if fields, err := as.split(nil, []byte(line)); err != nil || string(valueOf(fields, name)) != "k" {
				t.Errorf("%q: %q, %v", line, fields, err)
			}
		}
		check(&jsonLines{names: fieldNames{}}, "ip", `{"a":`+string(inJSON)+`,"ip":"k"}`)
		check(combined{fieldNames{}}, "extra1", fmt.Sprintf(`1.2.3.4 - -%s "-" %q k`, tail, text))
		check(&table{separator: ',', header: []field{{name: "a"}, {name: "ip"}}}, "ip", `"`+strings.ReplaceAll(text, `"`, `""`)+`",k`)
		check(monitor{}, "quantity", fmt.Sprintf(`1.0 [0 lua] "CL.THROTTLE" %q "1" "1" "1" "k"`, text))
	})
}
