package library_test

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

// A middlewareTable is clients/testdata/middleware.json, which explains its fields.
type middlewareTable struct {
	About       []string
	PolicyFile  []string `json:"policy_file"`
	LimitedUser string   `json:"limited_user"`
	Cases       []struct {
		About, Server, Handler string
		Layers                 []middlewareLayer
		Steps                  []middlewareStep
	}
}

type middlewareLayer struct {
	Limits         []struct{ Name, Rule, Fail, Policy, Fallback string }
	Reserve        bool
	TrustedProxies []netip.Prefix `json:"trusted_proxies"`
	ByUser         bool           `json:"by_user"`
}

type middlewareStep struct {
	Visitors, Statuses  []int
	Direct, Until, Hold bool
	HangUp              bool `json:"hang_up"`
	Send, Headers       map[string]string
	Lacks               []string
	Body, Log           string
}

// TestSharedMiddleware runs the table that the Python and Node packages pass too, behind nginx.
func TestSharedMiddleware(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	var table middlewareTable
	decoder := json.NewDecoder(strings.NewReader(harness.ReadText(t, "../../clients/testdata/middleware.json")))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&table); err != nil || len(table.Cases) == 0 {
		t.Fatalf("no cases: %v", err)
	}
	mux := http.NewServeMux()
	app := httptest.NewServer(mux)
	t.Cleanup(app.Close)
	direct := app.Listener.Addr().String()
	nginx := startNginx(t, direct)
	urls := startTableServers(t, &table, nginx)

	for i, c := range table.Cases {
		t.Run(c.About, func(t *testing.T) {
			l := harness.OpenLimiter(t, limiter.Config{URL: urls[c.Server]})
			handler := tableHandlers[cmp.Or(c.Handler, "text")]
			for _, layer := range slices.Backward(c.Layers) {
				handler = layer.middleware(t, l.Limiter)(handler).ServeHTTP
			}
			v := visits{t: t, path: "/" + strconv.Itoa(i), upgrades: c.Handler == "socket"}
			mux.HandleFunc(v.path, handler)
			defer v.hangUp()
			for n, step := range c.Steps {
				if step.HangUp {
					v.hangUp()
					continue
				}
				v.do(n+1, map[bool]string{true: direct, false: nginx}[step.Direct], step)
				harness.WaitFor(t, "the log matches "+step.Log, func() bool {
					return regexp.MustCompile("(?i)" + step.Log).MatchString(l.Logged())
				})
			}
		})
	}
}

func startNginx(t *testing.T, application string) (address string) {
	dir, port := t.TempDir(), testenv.FreePort(t)
	_, applicationPort, _ := net.SplitHostPort(application)
	harness.WriteText(t, filepath.Join(dir, "nginx.conf"), strings.NewReplacer("{port}", strconv.Itoa(port), "{application_port}", applicationPort).
		Replace(harness.ReadText(t, "../../clients/testdata/nginx.conf")))
	nginx := testenv.CommandContext(t.Context(), realredis.Tool(t, "nginx"), "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	nginx.Stderr = os.Stderr
	if err := nginx.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nginx.Wait() })
	harness.WaitFor(t, "nginx listens", func() bool {
		conn, err := net.Dial("tcp", testenv.Address(port))
		return err == nil && conn.Close() == nil
	})
	return testenv.Address(port)
}

// startTableServers returns the URL for each server of the table.
func startTableServers(t *testing.T, table *middlewareTable, nginx string) map[string]string {
	policies, files := filepath.Join(t.TempDir(), "policies.conf"), harness.MakeCertificates(t)
	harness.WriteText(t, policies, strings.Join(table.PolicyFile, "\n"))
	s, secure := harness.StartTLSStore(t, 1, []string{
		"--policy-file", policies, "--tls-cert-file", files.Certificate, "--tls-key-file", files.Key, "--tls-auth-clients", "no",
	})
	words := []any{"ACL", "SETUSER", "limited"}
	for rule := range strings.FieldsSeq(table.LimitedUser) {
		words = append(words, rule)
	}
	s[0].Do(t, words...)
	return map[string]string{
		"":                    s.URL(),
		"no policies":         harness.StartSingleStore(t).URL(),
		"no permission":       "redis://limited:secret@" + s[0].Address,
		"wrong password":      "redis://limited:wrong@" + s[0].Address,
		"redis":               "redis://" + realredis.Start(t).Address,
		"TLS to a plain port": "rediss://" + s[0].Address,
		"plain to a TLS port": "redis://" + secure,
		"unknown certificate": "rediss://" + secure,
		"web server":          "redis://" + nginx,
		"down":                "redis://" + testenv.Address(testenv.FreePort(t)),
	}
}

func (layer middlewareLayer) middleware(t *testing.T, l *limiter.Limiter) func(http.Handler) http.Handler {
	var limits []limiter.LimitOrPolicy
	for _, entry := range layer.Limits {
		lim, err := limiter.ParseRule(cmp.Or(entry.Rule, entry.Fallback, "1/1s"))
		if lim.Name = entry.Name; err != nil {
			t.Fatal(err)
		}
		switch {
		case entry.Fail == "open":
			lim.OnFailure = limiter.FailOpen
			fallthrough
		case entry.Policy == "":
			limits = append(limits, lim)
		case entry.Fallback != "":
			limits = append(limits, limiter.Policy{Name: entry.Policy, Fallback: []limiter.Limit{lim}})
		default:
			limits = append(limits, limiter.Policy{Name: entry.Policy})
		}
	}
	config := httplimit.Config{Reserve: layer.Reserve, MixedFunc: func(*http.Request) []limiter.LimitOrPolicy { return limits }}
	if layer.ByUser {
		config.Key = func(r *http.Request) string { return r.Header.Get("X-User") }
	} else if layer.TrustedProxies != nil {
		config.Key = httplimit.ClientAddress{TrustedProxies: layer.TrustedProxies}.Key
	}
	middleware, err := httplimit.New(l, config)
	if err != nil {
		t.Fatal(err)
	}
	return middleware
}

var tableHandlers = map[string]http.HandlerFunc{
	"text":       func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "hello") },
	"background": func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "net/http has no such tasks") },
	"own":        func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("X-Own", "1") },
	"stream": func(w http.ResponseWriter, r *http.Request) {
		for r.Context().Err() == nil {
			io.WriteString(w, "word\n")
			w.(http.Flusher).Flush()
			time.Sleep(20 * time.Millisecond)
		}
	},
	// As in the examples of gorilla/websocket, the connection outlasts its handler.
	"socket": func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := w.(http.Hijacker).Hijack()
		if err != nil {
			panic(err)
		}
		go func() {
			defer conn.Close()
			io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\r\n")
			io.Copy(io.Discard, conn)
		}()
	},
}

// visits are the requests of one case.
type visits struct {
	t        *testing.T
	path     string
	upgrades bool
	held     []net.Conn
}

func (v *visits) hangUp() {
	for _, conn := range v.held {
		conn.Close()
	}
	v.held = nil
}

func (v *visits) do(number int, address string, step middlewareStep) {
	var response *http.Response
	var body []byte
	for i, visitor := range step.Visitors {
		send := func() bool {
			response, body = v.get(address, visitor, step)
			return response.StatusCode == step.Statuses[i]
		}
		if step.Until {
			harness.Eventually(v.t, fmt.Sprintf("step %d gets %d", number, step.Statuses[i]), 10*time.Second, send)
		} else if !send() {
			v.t.Fatalf("step %d, request %d: got %d %s, want %d", number, i+1, response.StatusCode, body, step.Statuses[i])
		}
	}
	for name, pattern := range step.Headers {
		if got := strings.Join(response.Header.Values(name), ", "); !regexp.MustCompile("^(?:" + pattern + ")$").MatchString(got) {
			v.t.Errorf("step %d: %s is %q, want %s", number, name, got, pattern)
		}
	}
	for _, name := range step.Lacks {
		if got := response.Header.Get(name); got != "" {
			v.t.Errorf("step %d: %s is %q, want none", number, name, got)
		}
	}
	if !regexp.MustCompile(step.Body).Match(body) {
		v.t.Errorf("step %d: the body is %q, want %s", number, body, step.Body)
	}
}

func (v *visits) get(address string, visitor int, step middlewareStep) (*http.Response, []byte) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(visitor))}}
	conn, err := dialer.Dial("tcp", address)
	if err != nil {
		v.t.Fatal(err)
	}
	request, _ := http.NewRequest(http.MethodGet, "http://"+address+v.path, nil)
	if v.upgrades {
		request.Header = http.Header{"Upgrade": {"websocket"}, "Connection": {"Upgrade"}}
	}
	for name, value := range step.Send {
		request.Header.Set(name, value)
	}
	request.Write(conn)
	response, err := http.ReadResponse(bufio.NewReader(conn), request)
	if err != nil {
		v.t.Fatal(err)
	}
	if step.Hold && response.StatusCode < http.StatusBadRequest {
		v.held = append(v.held, conn)
		return response, nil
	}
	defer conn.Close()
	body, _ := io.ReadAll(response.Body)
	return response, body
}
