package accesslog

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	afterClient = ` [14/Mar/2026:12:00:00 +0000] "GET /a HTTP/1.1" 200 5 "-" "x y"`
	goodJSON    = `{"time": "2026-03-14T12:00:00Z", "ip": "1.2.3.4", "method": "GET", "path": "/a"}`
	haproxyRest = ` [14/Mar/2026:12:00:00.000] web~ app/s1 0/0/1/2/3000 200 120 - - ---- 1/1/0/0/0 0/0 `
	envoyLine   = `[2026-03-14T12:00:00.000Z] "GET /a HTTP/1.1" 200 - 0 12 3000 - "6.6.6.6,1.2.3.4" "a "b" c\" "id" "h" "10.1.0.4:80"`
)

// In each of these, 1.2.3.4 began GET /a at noon.
var oneRequest = map[string]string{
	"forwarded first":  `1.2.3.4, 10.0.0.1 - -` + afterClient,
	"forwarded, peer":  `1.2.3.4 10.0.0.1 - -` + afterClient,
	"combined":         `1.2.3.4 - -` + afterClient,
	"none forwarded":   `- 1.2.3.4 - -` + afterClient,
	"forwarded second": `10.0.0.1 1.2.3.4 - -` + afterClient,
	"none second":      `1.2.3.4 - - -` + afterClient,
	"in parentheses":   `10.0.0.1 (1.2.3.4, 10.0.0.2) - -` + afterClient,
	"vhost and list":   `h.example:443 1.2.3.4, 10.0.0.2 - -` + afterClient,
	"host for ident":   `1.2.3.4 192.0.2.80 -` + afterClient,
	"bare list":        `10.0.0.1 - -` + afterClient + ` 1.2.3.4, 100.64.0.1`,
	"Unix socket":      `unix: - -` + afterClient + ` "1.2.3.4"`,
	"NULs":             strings.Repeat("\x00", 300) + good,
	"Werkzeug":         `1.2.3.4 - - [14/Mar/2026 12:00:00] "` + "\x1b[33mGET /a HTTP/1.1\x1b[0m" + `" 404 -`,
	"ingress-nginx":    `1.2.3.4 - - [14/Mar/2026:12:00:03 +0000] "GET /a HTTP/1.1" 200 5 "-" "x" 80 3.004 [web-80] [] 10.2.0.9:80 5 2.000 200 c9`,
	"host":             `1.2.3.4 - - [14/Mar/2026:12:00:00 +0000] h.example "GET /a HTTP/1.1" 200 5 "-" "x"`,
	"APISIX":           `1.2.3.4 - - [14/Mar/2026:12:00:03 +0000] h "GET /a HTTP/1.1" 200 5 2.900 "-" "x" 10.0.0.1:80, 10.0.0.2:80 502, 200 0.1, 2.8 "http://h/b"`,
	"HAProxy":          `::ffff:1.2.3.4:5000` + haproxyRest + `"GET https://h/a HTTP/2.0"`,
	"HAProxy captures": `10.0.0.1:5000` + haproxyRest + `{x y|1.2.3.4} {5} "GET /a?cut-off`,
	"Envoy":            envoyLine,
	"Istio": `[2026-03-14T12:00:00.000Z] "GET /a HTTP/1.1" 200 - via_upstream - "-" 0 5 3000 2 "-" "x" "id" "h" "10.4.1.2:80" ` +
		`inbound|80|| 127.0.0.6:4000 10.4.1.2:80 1.2.3.4:5000 - default`,
	"ALB": `h2 2026-03-14T12:00:03.000000Z app/a/1 1.2.3.4:5000 - -1 -1 -1 503 - 80 120 "GET https://h:443/a HTTP/2.0" "x" - - - ` +
		`"Root=1" "-" "-" 0 2026-03-14T12:00:00.000000Z "forward" "-"`,
	"ELB":        `2026-03-14T12:00:00.000000Z lb 1.2.3.4:5000 10.0.0.1:80 0.00007 3.001 0.00005 200 200 0 29 "GET http://h:80/a HTTP/1.1" "x" - -`,
	"CloudFront": "#Version: 1.0\n#Fields: date time c-ip cs-method cs-uri-stem time-taken\n2026-03-14\t12:00:03\t1.2.3.4\tGET\t/a\t3.001",
	"IIS": "#Fields: date time\n#Fields: date time s-ip cs-method cs-uri-stem c-ip time-taken X-Forwarded-For\r\n" +
		"2026-03-14 12:00:03 10.0.0.9 GET /a 10.0.0.1 3001 1.2.3.4:5000,+10.0.0.2\r\n",
	"W3C quoted": "#Fields: date time cs(User-Agent) cs(Referer) c-ip cs-method cs-uri-stem\n" +
		`2026-03-14 12:00:00 "a ""b"" 6.6.6.6" "" "1.2.3.4" GET "/a"`,
	"W3C quoted, tabs": "#Fields: date time c-ip cs-method cs-uri-stem cs(User-Agent)\n\"2026-03-14\"\t12:00:00\t\"1.2.3.4\"\tGET\t/a\t\"a\tb\"",
	"W3C stray quotes": "#Fields: date time cs(User-Agent) c-ip cs(Referer) cs-method cs-uri-stem\n" + `2026-03-14 12:00:00 "a 1.2.3.4 b" GET /a`,
	"W3C list":         "#Fields: date time c-ip X-Forwarded-For cs-method cs-uri-stem\n2026-03-14 12:00:00 10.0.0.1 1.2.3.4, 10.0.0.2 GET /a ",
	"Heroku":           `2026-03-14T12:00:03.000000+00:00 heroku[router]: at=info method=GET path="/a" fwd="1.2.3.4" connect=1ms service=3000ms`,
	"logfmt":           `ts=2026-03-14T12:00:01.5Z caller=main.go:12 msg="a b=c" remote=1.2.3.4:5000 method=GET path=/a duration=1.5s`,
	"array":            "[" + goodJSON + "]",
	"indented":         "{\n" + `"x": {"y": "}\"{"},` + strings.ReplaceAll(goodJSON[1:], ", ", ",\r\n  "),
	"Kibana":           "@timestamp,source.ip,http.request.method,url.path\n\"Mar 14, 2026 @ 12:00:00.000\",1.2.3.4,GET,/a",
	"old Kibana":       "@timestamp,clientip,verb,path,request\n\"March 14th 2026, 12:00:00.000\",1.2.3.4,GET,/var/log/x,/a",
	"Cloudflare":       `{"ClientIP":"1.2.3.4","ClientRequestMethod":"GET","ClientRequestURI":"/a","EdgeEndTimestamp":1773489603,"EdgeStartTimestamp":1773489600}`,
	"Google":           `{"httpRequest":{"remoteIp":"1.2.3.4","requestMethod":"GET","requestUrl":"https://h/a","latency":"3s"},"timestamp":"2026-03-14T12:00:00Z"}`,
	"AWS API":          `{"ip":"1.2.3.4","caller":"-","requestTime":"14/Mar/2026:12:00:00 +0000","routeKey":"GET /a"}`,
	"Kong":             `{"route":{"created_at":1767225600},"tries":[{"ip":"5.5.5.5"}],"request":{"method":"GET","uri":"/a"},"client_ip":"1.2.3.4","started_at":1773489600000}`,
	"Elastic":          `{"_source":{"@timestamp":1773489600,"host":{"ip":["10.0.0.1"]},"source":{"ip":"1.2.3.4"},"log":{"file":{"path":"/x"}},"request":"GET /a HTTP/1.1"}}`,
	"Caddy": `{"ts":1773489603.5,"logger":"http.log.access","request":{"remote_ip":"10.0.0.1","method":"GET","uri":"/a",` +
		`"headers":{"X-Forwarded-For":["6.6.6.6","1.2.3.4"]}},"duration":3.5}`,
	"RFC 7239": `{"msec":"1773489603.500","remote_addr":"10.0.0.1","http_forwarded":"for=1.2.3.4;proto=https","request":"GET /a HTTP/1.1","request_time":"3.500"}`,
}

func checkOneRequest(t *testing.T, f *Format, content string) {
	t.Helper()
	for _, o := range []Options{{Format: f}, {Format: f, Methods: []string{"GET"}, Paths: []string{"/a/"}}} {
		if l := checkReading(t, o, content, "1.2.3.4@0s*1"); l.doubts != nil {
			t.Errorf("%q: %q", content, l.doubts)
		}
	}
}

func TestFormats(t *testing.T) {
	for name, content := range oneRequest {
		t.Run(name, func(t *testing.T) { checkOneRequest(t, nil, content) })
	}
}

var prefixes = []string{
	"web-1  | ", "\x1b[36mweb_1  |\x1b[0m ", "web-1  | 2026-03-14T15:00:00.1Z ", "[pod/web-1/app] ", "2026-03-14T15:00:00.1Z stdout F ",
	"Mar  4 12:00:01 web1 nginx[71]: ", "<190>Mar 14 12:00:01 nginx: ", "2026-03-14T15:00:00+0100 web1 nginx[71]: ",
	`<190>1 2026-03-14T15:00:00Z web1 nginx 71 - [a b="c"] `, "<190>1 2026-03-14T15:00:00Z web1 nginx - - - ",
	"access.log.1:", "./a/b.gz:12:", "12:", "syslog:Mar  4 12:00:01 web1 nginx: ",
}

func TestWrappings(t *testing.T) {
	for _, name := range []string{"forwarded first", "vhost and list", "HAProxy", "Envoy", "ALB", "ELB", "logfmt", "Caddy"} {
		line := oneRequest[name]
		for _, prefix := range prefixes {
			checkOneRequest(t, nil, prefix+line)
		}
		quoted, _ := json.Marshal(line + "\n")
		checkOneRequest(t, nil, fmt.Sprintf(`{"log":%s,"stream":"stdout","time":"2026-03-14T15:00:00Z"}`, quoted))
		checkOneRequest(t, nil, fmt.Sprintf(`{"_PID":"7","MESSAGE":%s}`, quoted))
	}
	for _, prefix := range []string{"", "access.log:"} {
		checkReading(t, Options{}, prefix+"2001:db8::1 - -"+tail, "2001:db8::/64@0s*1")
	}
	checkReading(t, Options{}, strings.Repeat("db-1  | checkpoint starting\n", 3000)+"web-1  | "+good, "1.2.3.4@0s*1 !1+3000")
	checkReading(t, Options{}, strings.Repeat("\x00", 3*surveyBytes)+good+strings.Repeat("\x00", 3*surveyBytes)+good, "1.2.3.4@0s*1 1.2.3.4@0s*1")
}

var givenFormats = map[string]string{
	`$msec|$remote_addr:$remote_port|$request_method|$scheme://$host$request_uri|${request_time}s`: `1773489603.000|::ffff:1.2.3.4:80|GET|https://h/a?b|3.000s`,
	"log_format main escape=default '$time_local $remote_addr '\n  '$upstream_addr $request $http_x_forwarded_for';": `14/Mar/2026:12:00:00 +0000 10.0.0.1 ` +
		`a:1, b:1 : c:1 GET /a HTTP/1.1 1.2.3.4, 10.0.0.2`,
	`$remote_addr - $remote_user [$time_iso8601] "$request"`:                   `1.2.3.4 - a [b] [2026-03-14T12:00:00+00:00] "GET /a HTTP/1.1" more`,
	`LogFormat "%h \"%{User-Agent}i\" %{X-Forwarded-For}i %t \"%r\" %>s %D" x`: `10.0.0.1 "a\" 6.6.6.6" 1.2.3.4 [14/Mar/2026:12:00:00 +0000] "GET /a HTTP/1.1" 200 3000000`,
	`%a\t%{end:msec}t\t%m\t%U%q\t%Dus 100%%`:                                   "1.2.3.4\t1773489603000\tGET\t/a?b\t3000000us 100%",
	`%{%d/%b/%Y %T}t.%{msec_frac}t %{%z}t %a %r`:                               `14/Mar/2026 13:00:00.000 +0100 1.2.3.4 GET /a HTTP/1.1`,
	"Envoy": envoyLine,
}

func TestGivenFormats(t *testing.T) {
	for text, line := range givenFormats {
		f, err := ParseFormat(text)
		if err != nil {
			t.Fatal(text, err)
		}
		checkOneRequest(t, f, line)
		checkOneRequest(t, f, "web-1  | "+line)
	}
}

func FuzzGivenFormat(f *testing.F) {
	for text, line := range givenFormats {
		f.Add(text, line)
	}
	f.Fuzz(func(t *testing.T, text, content string) {
		if format, err := ParseFormat(text); err == nil {
			if l, calls, err := read(Options{Format: format, Paths: []string{"/a"}}, content); err == nil && int64(len(calls)) != l.Calls {
				t.Error(l.Calls, calls)
			}
		}
	})
}

func TestLongArray(t *testing.T) {
	long := `{"a":"` + strings.Repeat(`}\"`, surveyBytes) + `"},`
	many := strings.Repeat(goodJSON+",", 9000)
	l, _, err := read(Options{}, "["+many+long+many+goodJSON+"]\n")
	if err != nil || l.Calls != 18001 || !slices.Equal(l.Skips, []Skip{{string(errLong), 1, "f", 9001}}) {
		t.Error(l.Calls, l.Skips, err)
	}
}

// What a clock remembers of one stamp must not change how it reads the next.
func TestClock(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, layout := range []string{time.RFC3339Nano, "02/Jan/2006:15:04:05 -0700", "2006-01-02 3:04:05,000 PM", "2006-01-02 15:04 -07:00"} {
		var c clock
		for range 2000 {
			stamp := time.Unix(noon, random.Int64N(2*60e9)).In(time.FixedZone("", 12*3600*random.IntN(2))).Add(time.Duration(random.IntN(2)) * 12 * time.Hour).Format(layout)
			want, _ := time.Parse(layout, stamp)
			if got, err := c.read([]byte(stamp)); err != nil || got != want.UnixNano() {
				t.Fatal(stamp, got, err)
			}
		}
	}
	for text, want := range map[string]int64{"804571201": 804571201e9, "804571201500": 8045712015e8, "123456789": 0, "2026030412": 0, "202603041200": 0} {
		if got, _ := parseUnix([]byte(text)); got != want {
			t.Error(text, got)
		}
	}
}

type countedFile struct {
	io.Reader
	open *int
}

func (f countedFile) Close() error { *f.open--; return nil }

// Many files give the calls of their concatenation, and are open one at a time.
func TestManyFiles(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var inputs []Input
	var joined strings.Builder
	open, most := 0, 0
	for file := range maxOpenFiles + 1 {
		content := []byte("ip,ts,n,took_s\n")
		for line := range random.IntN(3 * batchCalls) {
			content = fmt.Appendf(content, "u%d,%d.%03d%03d,%d,%d\n", random.IntN(500), noon+line, file, line+1, random.IntN(900), line%2)
		}
		joined.Write(content)
		inputs = append(inputs, Input{"f", func() (io.ReadCloser, error) {
			open++
			most = max(most, open)
			return countedFile{strings.NewReader(string(content)), &open}, nil
		}})
	}
	l := &Log{Options: Options{Cost: "n"}}
	one, want, _ := read(l.Options, joined.String())
	err := l.Read(inputs, func(got []Call) error {
		if !slices.EqualFunc(got, want, func(a, b Call) bool {
			return a.Nanos == b.Nanos && a.Cost == b.Cost && l.Callers[a.Caller] == one.Callers[b.Caller]
		}) {
			t.Error("the calls differ")
		}
		return nil
	})
	if err != nil || open != 0 || most != 1 || len(l.Readings) != 1 {
		t.Error(open, most, l.Readings, err)
	}
}

// BenchmarkFormats gives the time for each byte, which should be at most twice a combined log's.
func BenchmarkFormats(b *testing.B) {
	for _, name := range []string{"combined", "APISIX", "HAProxy captures", "Envoy", "Istio", "ALB", "Heroku", "logfmt"} {
		content := strings.Repeat(oneRequest[name]+"\n", 100_000)
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(content)))
			for b.Loop() {
				if _, _, err := read(Options{}, content); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// A word that the format lacks must not become a part of the caller.
func TestWordsBesideTheAddress(t *testing.T) {
	const rest = ` - - [14/Mar/2026:12:00:00 +0000] (0 s) "GET /a HTTP/1.1" 200 5 "-" "x"`
	given, _ := ParseFormat(`$remote_addr - $remote_user [$time_local] $took "$request"`)
	for start, want := range map[string]string{
		"a.example 1.2.3.4":               "1.2.3.4@0s*1",
		"a.example:443 1.2.3.4:5000":      "1.2.3.4@0s*1",
		`web1 a.example "1.2.3.4"`:        "1.2.3.4@0s*1",
		"1.2.3.4 a.example":               "1.2.3.4@0s*1",
		"a.example 2001:db8::1":           "2001:db8::/64@0s*1",
		"a.example 1.2.3.4, 10.0.0.1":     "1.2.3.4@0s*1",
		"client.example":                  "client.example@0s*1",
		"a.example client.example":        "--log-format",
		"198.51.100.9 a.example 10.0.0.1": "--log-format",
	} {
		checkReading(t, Options{}, start+rest, want)
		checkReading(t, Options{Format: given}, start+rest, want)
	}
}
