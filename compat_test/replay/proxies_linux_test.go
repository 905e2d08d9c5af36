package replay_test

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A proxy passes requests from the port FRONT to BACK, and logs them among its other output.
type proxy struct {
	program, arguments, config string
	options                    []string // for replay
}

func nginx(format string, options ...string) proxy {
	return proxy{"nginx", "-p DIR -e stderr -c DIR/config.yaml", `daemon off; master_process off; user daemon; pid pid; events {}
http {
	client_body_temp_path a; proxy_temp_path b; fastcgi_temp_path c; uwsgi_temp_path d; scgi_temp_path e;
	log_format main '` + format + `';
	access_log /dev/stdout main;
	server {
		listen 127.0.0.1:FRONT;
		location / { proxy_pass http://127.0.0.1:BACK; proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for; }
	}
}`, options}
}

func TestReplayAgreesWithCellgate(t *testing.T) {
	testenv.DefaultCases(t, "nginx")
	const own = `$msec $request_time "$http_x_forwarded_for" $remote_addr $request_method $host$request_uri $http_user_agent`
	for name, p := range map[string]proxy{
		"nginx": nginx(`$remote_addr - $remote_user [$time_local] "$request" $status $body_bytes_sent ` +
			`"$http_referer" "$http_user_agent" "$http_x_forwarded_for" $request_time`),
		"nginx with a format": nginx(own, "--log-format", own),
		"Caddy": {program: "caddy", arguments: "run --adapter caddyfile --config DIR/config.yaml", config: `{
	admin off
}
http://:FRONT {
	bind 127.0.0.1
	log
	reverse_proxy 127.0.0.1:BACK {
		trusted_proxies 127.0.0.0/29
	}
}
`},
		"HAProxy": {program: "haproxy", arguments: "-f DIR/config.yaml", config: `global
	maxconn 100
	nbthread 1
listen front
	bind 127.0.0.1:FRONT
	mode http
	log stdout local0
	option httplog
	option forwardfor
	capture request header User-Agent len 100
	capture request header X-Forwarded-For len 100
	server back 127.0.0.1:BACK
`},
	} {
		testenv.Run(t, name, func(t *testing.T) {
			t.Parallel()
			compare(t, p)
		})
	}
}

const (
	trusted = "--trusted-proxies=127.0.0.0/29,192.0.2.0/24"
	rule    = "3/24h"
	rules   = `domain: api
descriptors: [{key: address, rate_limit: {rule: ` + rule + `}}]
check:
  descriptors: [{when: {path: /login*, method: GET}, entries: [{key: address, from: address}]}]
`
	agent                       = "seeded-traffic"
	quickRequests, slowRequests = 600, 20
	slowness                    = 4 * time.Second
)

// compare sends seeded traffic through a proxy to an application that asks cellgate about each request.
func compare(t *testing.T, p proxy) {
	gate := harness.StartCellgate(t, harness.LongStoreTimeout, trusted, "--rules="+harness.WriteGateRules(t, rules))
	var refused, lastArrival atomic.Int64
	application := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		lastArrival.Store(time.Now().UnixNano())
		if refuses(t, gate, r) {
			refused.Add(1)
		}
		if r.URL.RawQuery == "slow" {
			time.Sleep(slowness)
		}
	}))
	defer application.Close()
	process, address := p.start(t, application.Listener.Addr().(*net.TCPAddr).Port)
	sendTraffic(t, address)
	harness.WaitFor(t, "all requests are logged", func() bool { return strings.Count(process.Log(), agent) >= quickRequests+slowRequests })

	command := testenv.Command(testenv.Program(t, "cellserver"), append([]string{"replay", "--json", trusted, "--rule", rule, "--path=/login", "--method=GET"}, p.options...)...)
	command.Stdin = strings.NewReader(process.Log())
	var report struct {
		Calls, Unselected int
		To                time.Time
		Warnings          []string
		Rules             []struct {
			Refused int64 `json:"refused_calls"`
		}
	}
	out, err := command.CombinedOutput()
	if err != nil || json.Unmarshal(out, &report) != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Logf("cellgate refuses %d, and replay %d of %d", refused.Load(), report.Rules[0].Refused, report.Calls)
	if report.Rules[0].Refused != refused.Load() || refused.Load() == 0 || report.Calls+report.Unselected != quickRequests+slowRequests || len(report.Warnings) > 0 {
		t.Errorf("%s", out)
	}
	if late := report.To.Sub(time.Unix(0, lastArrival.Load())); late > slowness/2 {
		t.Errorf("the slow requests count %v after their start", late)
	}
}

func refuses(t *testing.T, gate *harness.Gate, r *http.Request) bool {
	check, _ := http.NewRequest("GET", "http://"+gate.HTTP+"/check", nil)
	check.Header = http.Header{"X-Forwarded-For": r.Header["X-Forwarded-For"], "X-Forwarded-Method": {r.Method}, "X-Forwarded-Uri": {r.RequestURI}}
	response, err := harness.GateHTTP.Do(check)
	if err != nil {
		t.Error(err)
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusTooManyRequests
}

func (p proxy) start(t *testing.T, backPort int) (*harness.Gate, string) {
	dir, port := t.TempDir(), testenv.FreePort(t)
	local := strings.NewReplacer("DIR", dir, "FRONT", fmt.Sprint(port), "BACK", fmt.Sprint(backPort))
	if err := os.WriteFile(filepath.Join(dir, "config.yaml"), []byte(local.Replace(p.config)), 0o600); err != nil {
		t.Fatal(err)
	}
	arguments := strings.Fields(p.arguments)
	for i := range arguments {
		arguments[i] = local.Replace(arguments[i])
	}
	process := harness.LaunchGate(t, realredis.Tool(t, p.program), []string{"HOME=" + dir, "TZ=UTC"}, arguments...)
	return process, testenv.Address(port)
}

// sendTraffic sends as two balancers, some of whose requests come through a CDN, and as direct
// clients. Some clients forge X-Forwarded-For.
func sendTraffic(t *testing.T, address string) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(texts ...string) string { return texts[random.IntN(len(texts))] }
	for range quickRequests {
		client := fmt.Sprintf(pick("203.0.113.%d", "203.0.113.%d", "2001:db8::%d", "10.0.0.%d"), 1+random.IntN(30))
		hops := pick("", "", "", "", "198.51.100.1, ") + client + pick("", ", 192.0.2.1", ",192.0.2.2", "", "", "", ", unknown")
		target := pick("/login", "//login", "/Login/", "/%6cogin", "/a/../login", "/./login;x", `/a\..\login`, "/login?a=/b", "/log", "/a?/login", "/a/login")
		peer := pick("127.0.0.2", "127.0.0.3", "127.0.0.2", "127.0.0.3", fmt.Sprint("127.0.1.", 1+random.IntN(9)))
		send(t, dial(t, peer, address), pick("GET", "GET", "HEAD", "POST")+" "+target, hops)
	}
	var slow sync.WaitGroup
	for range slowRequests {
		conn := dial(t, "127.0.0.2", address)
		slow.Go(func() { send(t, conn, "GET /login?slow", "203.0.113.99") })
	}
	slow.Wait()
}

func dial(t *testing.T, from, to string) (conn net.Conn) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	harness.WaitFor(t, "the proxy listens", func() bool {
		conn, _ = dialer.Dial("tcp", to)
		return conn != nil
	})
	return conn
}

func send(t *testing.T, conn net.Conn, request, hops string) {
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(harness.Patience))
	fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: shop\r\nUser-Agent: %s \"x\"\r\nX-Forwarded-For: %s\r\nConnection: close\r\n\r\n", request, agent, hops)
	if reply, err := io.ReadAll(conn); err != nil || !strings.HasPrefix(string(reply), "HTTP/1.1 200") {
		t.Errorf("%s: %q, %v", request, reply, err)
	}
}
