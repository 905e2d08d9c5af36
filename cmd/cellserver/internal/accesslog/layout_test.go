package accesslog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/rule/caller"
)

func trusting(list string) *caller.Addresses { return new(networks(list)) }

func proxied(peer, hops string) string { return peer + " - -" + afterClient + ` "` + hops + "\"\n" }

func requests(lines ...string) (log string) {
	for i, line := range lines {
		log += fmt.Sprintf("u%d - - [14/Mar/2026:12:00:00 +0000] \"%s HTTP/1.1\" 200 5\n", i, line)
	}
	return log
}

const (
	keyless = "ts,ip,user\n1773489600,1.2.3.4,\n1773489600,1.2.3.4,k\n"
	admin   = `{"ts":1773489500,"logger":"admin","address":"localhost:2019"}` + "\n"
)

// want is as in readings.
var choices = []struct {
	options       Options
	content, want string
}{
	{Options{}, strings.Repeat("1.2.3.4:5 [14/Mar/2026:12:00:00.000] web/1: SSL handshake failure\n", 20) + oneRequest["HAProxy"], "1.2.3.4@0s*1 !1+20"},
	{Options{}, "ip,ts\n", "found no calls"},
	{Options{}, "ip,ts,user.created_at\na,1773489600,1770000000\nb,1773489600,1771000000", "a@0s*1 b@0s*1"},
	{Options{}, "ip,time,took_ms\na,14.03.2026 12:00:00,20", "a@0s*1"},
	{Options{}, "3fa9c01e - -" + tail, "3fa9c01e@0s*1"},
	{Options{}, admin + strings.Replace(oneRequest["Caddy"], "access", "error", 1) + "\n" + oneRequest["Caddy"], "1.2.3.4@0s*1 !1+2"},
	{Options{}, "ip,start_time,time\na,1773400000,1773489600\na,1773400000,1773489601", "a@0s*1 a@1s*1"},
	{Options{}, "ip,request_time,time\na,0.004,1773489600", "a@0s*1"},
	{Options{}, "client_ip,remote_addr,ts\nn/a,1.2.3.4,1773489600", "1.2.3.4@0s*1"},

	{Options{}, proxied("10.0.0.1", "5.5.5.5") + proxied("1.2.3.4", "6.6.6.6") + proxied("10.0.0.1", "6.6.6.6, x") + proxied("10.0.0.2", "-"),
		"5.5.5.5@0s*1 1.2.3.4@0s*1 10.0.0.1@0s*1 10.0.0.2@0s*1"},
	{Options{}, proxied("10.0.0.1", "5.5.5.5:8080"), "10.0.0.1@0s*1"},
	{Options{By: "address"}, proxied("10.0.0.1", "5.5.5.5"), "10.0.0.1@0s*1"},
	{Options{Proxies: trusting("")}, proxied("10.0.0.1", "5.5.5.5"), "10.0.0.1@0s*1"},
	{Options{Proxies: trusting("10.0.0.0/8 7.7.7.0/24")}, proxied("10.0.0.1", "6.6.6.6, 192.168.0.1, 7.7.7.7"), "192.168.0.1@0s*1"},
	{Options{By: "extra1", Proxies: trusting("10.0.0.0/8")}, proxied("1.2.3.4", "6.6.6.6"), "1.2.3.4@0s*1"},

	{Options{By: "user"}, keyless, "1.2.3.4@0s*1 k@0s*1"},
	{Options{By: "user", WithoutKey: Skipped}, keyless, "k@0s*1 !2+1"},
	{Options{By: "user", WithoutKey: Shared}, keyless, "(no key)@0s*1 k@0s*1"},
	{Options{OneCaller: true}, "ts,n\n1773489600,1", "(everyone)@0s*1"},
	{Options{By: "authorization"}, `{"ts":1773489600,"headers":{"Authorization":"bearer  k"}}` + "\n" + `{"ts":1773489600,"headers":{"authorization":"Bearer k"}}`,
		caller.CredentialHash("Bearer k") + "@0s*1 " + caller.CredentialHash("Bearer k") + "@0s*1"},
	{Options{By: "X-Api-Key"}, `{"ts":1773489600,"http_x_api_key":"k"}`, caller.CredentialHash("k") + "@0s*1"},

	{Options{Paths: []string{"/login"}}, requests("GET //login", "GET /a/../%4cogin", `GET /a\x5C..\\login`, "GET http://h/login", "GET /a?/login", "-"),
		"u0@0s*1 u1@0s*1 u2@0s*1 u3@0s*1"},
	{Options{Paths: []string{"/é"}}, "1.2.3.4:5" + haproxyRest + `"GET /#C3#A9 HTTP/1.1"`, "1.2.3.4@0s*1"},
	{Options{Methods: []string{"get"}}, requests("GET /", "HEAD /", "POST /"), "u0@0s*1 u1@0s*1"},
	{Options{Methods: []string{"HEAD"}}, requests("GET /", "HEAD /"), "u1@0s*1"},
	{Options{Address: "a", Forwarded: "b", Time: "c", Duration: "d", DurationUnit: 1e6, MethodField: "e", PathField: "f", Methods: []string{"GET"}, Paths: []string{"/a"}},
		"a,b,c,d,e,f\n10.0.0.1,1.2.3.4,1773489600.5,250,GET,/a\n10.0.0.1,1.2.3.4,1773489600.5,250,GET,/b", "1.2.3.4@250ms*1"},

	{Options{Duration: None}, oneRequest["Caddy"], "1.2.3.4@3.5s*1"},
	{Options{Duration: "took"}, "ip,ts,took\na,1773489600,5", "no known unit"},
	// These lines are in the order of their ends only if the stamps are starts.
	{Options{}, "ip,ts,took_s\na,1773489606,1\na,1773489604,4\na,1773489602,7\na,1773489600,10", "a@0s*1 a@2s*1 a@4s*1 a@6s*1"},
}

func TestChoices(t *testing.T) {
	for _, test := range choices {
		checkReading(t, test.options, test.content, test.want)
	}
}

func TestFieldsAfterTheSurvey(t *testing.T) {
	checkReading(t, Options{}, "ip,ts\n"+strings.Repeat(",1773489600\n", surveyLines)+"a,1773489600", "a@0s*1 !2+1000")
	checkReading(t, Options{}, strings.Repeat(admin, 2*surveyLines)+oneRequest["Caddy"], "1.2.3.4@0s*1 !1+2000")
	if l, _, err := read(Options{}, strings.Repeat(proxied("10.0.0.1", "-"), surveyLines)+proxied("10.0.0.1", "1.2.3.4")); err != nil || len(l.Callers) != 2 {
		t.Error(l.Callers, err)
	}
	l, _, err := read(Options{By: "key"}, strings.Repeat(goodJSON+"\n", surveyLines)+`{"a":{"Key":"k"},`+goodJSON[1:], goodJSON)
	if err != nil || l.Keyless != surveyLines+1 || len(l.Callers) != 2 {
		t.Error(l.Keyless, l.Callers, err)
	}
}

func TestRequestLongerThanTheWindow(t *testing.T) {
	l, calls, err := read(Options{}, "ip,ts,took_s\n"+strings.Repeat("a,1773489600,0\n", 2*SortWindow+1000)+"b,1773489601,60\n")
	if err != nil || l.Overlong != 1 || calls[len(calls)-1].Nanos != (noon+1)*1e9 {
		t.Error(l.Overlong, l.Skips, err)
	}
}

func warningsOf(l *Log, calls []Call) string {
	counts := make([]int64, len(l.Callers))
	for _, c := range calls {
		counts[c.Caller]++
	}
	return strings.Join(l.Warnings(counts), "\n")
}

// Each warning goes away with the option that it names.
func TestWarnings(t *testing.T) {
	for _, test := range []struct {
		line, want string // in 30 lines, # counts from 10, and ~ is 0 or 1
		before     Options
		settled    *Options
	}{
		{"10.0.0.~ - -" + tail, "private addresses", Options{}, &Options{Proxies: trusting("")}},
		{"10.0.0.1 - -" + tail + strings.Repeat("\n1.2.3.# - - [14/Mar/2026:12:00:00 +0000] \"GET /b\" 200 5", 20), "health check", Options{}, &Options{Paths: []string{"/b"}}},
		{"ts=17734896# ip=1.2.3.# took_ms=5\nts=17734896# ip=1.2.3.# took_ms=~\nts=17734896# ip=1.2.3.# took_ms=1,200", "no readable duration", Options{}, &Options{Duration: None}},
		{"response.ts=17734896# host.ip=1.2.3.#", "host.ip was taken", Options{}, &Options{By: "ip", Time: "ts"}},
		{"162.158.0.# - u#" + tail, "Cloudflare's proxies", Options{}, &Options{By: "user"}},
		{"7.7.7.~ - -" + tail + ` "-" "agent #"`, "many user agents", Options{}, &Options{Proxies: trusting("")}},
		{proxied("7.7.7.~", "1.2.3.#"), "such as 7.7.7.1", Options{}, &Options{Proxies: trusting("7.7.7.0/24")}},
		{proxied("10.0.0.1", "1.2.3.#, 7.7.7.#"), "--trusted-proxies", Options{}, &Options{Proxies: trusting("7.7.7.0/24 10.0.0.0/8")}},
		{proxied("7.7.7.~", "1.2.3.#"), "whoever sent it", Options{By: "extra1"}, &Options{By: "extra1", Proxies: trusting("7.7.7.0/24")}},
		{"1.2.3.# - -" + tail, "changes nothing", Options{Proxies: trusting("7.7.7.0/24")}, &Options{}},
		{"1.2.3.# - -" + tail, "Most calls have no user", Options{By: "user"}, &Options{By: "user", WithoutKey: ByAddress}},
		{"ts=17734896# key=k", "one caller's", Options{By: "key"}, &Options{OneCaller: true}},
		{"ts=17734896# key=REDACTED", "REDACTED", Options{By: "key"}, nil},
		{"ts=17734896# peer=1.2.3.#", "peer was taken", Options{}, &Options{By: "peer"}},
		{"ts=17734896# ip=7.7.7.~ req.remote_ip=1.2.3.#", "or in req.remote_ip", Options{}, &Options{By: "remote_ip"}},
		{"ts=17734896# a.id=a# b.id=b#", "whole name", Options{By: "id"}, &Options{By: "b.id"}},
		{"seen_at=17734896# ip=1.2.3.#", "--time seen_at", Options{}, &Options{Time: "seen_at"}},
		{"start_time=17700000# time=17734896# ip=1.2.3.#", "or in time", Options{}, &Options{Time: "time"}},
		{"ts=17734896# ip=1.2.3.# duration=#", "--duration duration:ms", Options{}, &Options{Duration: "duration", DurationUnit: 1e6}},
		{"ts=17734896# ip=1.2.3.# request_id=~", "same request_id", Options{}, nil},
		{"ts=17734896# ip=1.2.3.# method=GET path=/\nts=17734896# ip=1.2.3.#", "--path /", Options{}, &Options{Paths: []string{"/"}}},
		{"ts=17734896# ip=1.2.3.#\nts=17734896# key=#\nts=17734896# key=#", "Most lines were skipped", Options{}, &Options{By: "key"}},
		{`{"records":[{"ts":17734896#,"ip":"1.2.3.#"},{"ts":17734896#,"ip":"1.2.3.#"}]}`, "only its first", Options{}, nil},
	} {
		content := ""
		for i := range 30 {
			content += strings.NewReplacer("#", fmt.Sprint(10+i), "~", fmt.Sprint(i%2)).Replace(test.line) + "\n"
		}
		warnings := func(o Options) string {
			l, calls, err := read(o, content)
			if err != nil {
				t.Fatal(test.line, err)
			}
			return warningsOf(l, calls)
		}
		if got := warnings(test.before); !strings.Contains(got, test.want) {
			t.Errorf("%q: got %q, want %q", test.line, got, test.want)
		}
		if test.settled != nil && warnings(*test.settled) != "" {
			t.Errorf("%q: still %q", test.line, warnings(*test.settled))
		}
	}
}

// Neither a field's name nor its values prove that it is the caller.
func TestWarningsSuggestNoField(t *testing.T) {
	for _, name := range []string{"request.host", "headers.X-Other", "cache_key", "user", "peer"} {
		for _, client := range []string{"10.0.0.1", "162.158.0.1", "3fa9c01e"} {
			content := ""
			for i := range 30 {
				content += fmt.Sprintf("ts=1773489600 ip=%s %s=198.51.100.%d\n", client, name, i)
			}
			l, calls, err := read(Options{}, content)
			if err != nil {
				t.Fatal(err)
			}
			if got := warningsOf(l, calls); !strings.Contains(got, "--by") || strings.Contains(got, name) {
				t.Errorf("%s beside %s: got %q, want --by without that field", name, client, got)
			}
		}
	}
}
