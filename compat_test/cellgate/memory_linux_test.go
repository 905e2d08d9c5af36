package cellgate_test

import (
	"bytes"
	bin "encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/protobuf/proto"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// podRules has a rule that is cheap to meet, and one with the most limits, which is charged apart.
const podRules = `domain: api
descriptors:
  - {key: user, rate_limit: {unit: year, requests_per_unit: 1000000}}
  - key: k
    shadow_mode: true
    rate_limit: {unit: year, requests_per_unit: 1000000}
    metadata: {cellserver: {limits: [{count: 9, period: 1d}, {count: 9, period: 2d}, {count: 9, period: 3d},
      {count: 9, period: 4d}, {count: 9, period: 5d}, {count: 9, period: 6d}, {count: 9, period: 7d}]}}
`

// startInPod starts cellgate with the memory of its shipped pod, and fails the test if it ever takes
// more. If CELLSERVER_CGROUP names a control group that may get children, the kernel enforces the limit.
func startInPod(t *testing.T, rules string) *harness.Gate {
	path := harness.WriteGateRules(t, rules)
	program, environment, flags := harness.CellgateBinary(t), []string{harness.PodHeap}, []string{"--rules", path}
	if parent := os.Getenv("CELLSERVER_CGROUP"); parent != "" {
		program, environment, flags = "/bin/sh", nil, append(harness.InLimitedGroup(t, parent, program), flags...)
	}
	g := harness.LaunchGate(t, program, environment, flags...)
	harness.WaitFor(t, "cellgate is ready or has ended", func() bool { return g.HasEnded() || harness.GateReadyLine.MatchString(g.Log()) })
	t.Cleanup(func() {
		if g.HasEnded() {
			t.Fatalf("cellgate has ended: %v", g.Command.ProcessState)
		}
		peak := harness.PeakResidentBytes(t, g.Command.Process.Pid)
		if t.Logf("peak RSS %d MiB", peak>>20); peak > harness.PodBytes {
			t.Error("that is more than the pod has")
		}
	})
	return g
}

// A flood is the same bytes on many connections, which stay open.
type flood struct {
	grpc        bool
	connections int
	input       []byte
	unread      bool   // the answers are not read
	answer      string // if set, each connection must get an answer that begins so
}

func floods() map[string]flood {
	post := func(body string, missing int) []byte {
		return fmt.Appendf(nil, "POST /json HTTP/1.1\r\nHost: h\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", len(body)+missing, body)
	}
	list := func(n int, element string) string { return strings.Repeat(element+",", n-1) + element }
	request := func(descriptors string) string { return `{"domain":"api","descriptors":[` + descriptors + "]}" }
	const get = "GET /healthcheck HTTP/1.1\r\nHost: h\r\n"
	message := func(descriptors, valueBytes int) []byte {
		var all []string
		for i := range descriptors {
			all = append(all, fmt.Sprint("k=", i, strings.Repeat("x", valueBytes)))
		}
		wire, _ := proto.Marshal(gateRequest("api", all...))
		return wire
	}
	large := message(1, 4<<20-100)
	return map[string]flood{
		"too many descriptors":     {answer: "HTTP/1.1 400", connections: 8, input: post(request(list(349_000, "{}")), 0)},
		"the most entries":         {answer: "HTTP/1.1 200", connections: testenv.Size(4, 16), input: post(request(list(1000, `{"entries":[`+list(64, `{"key":"abcde"}`)+"]}")), 0)},
		"unfinished bodies":        {connections: 250, input: post(strings.Repeat(" ", 1<<20-1), 1)},
		"unfinished chunks":        {connections: 250, input: []byte("POST /json HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\nfffff\r\n" + strings.Repeat(" ", 1e6))},
		"a long header":            {connections: 250, input: []byte(get + "X: " + strings.Repeat("x", 1e6))},
		"many headers":             {connections: testenv.Size(20, 250), input: []byte(get + formatEach(100_000, "h%d:\r\n"))},
		"many HTTP connections":    {connections: testenv.Size(2500, 15_000), input: []byte(get + "X: " + strings.Repeat("x", 10_000))},
		"many gRPC connections":    {grpc: true, connections: testenv.Size(1500, 15_000), input: rawCalls(1, nil, 1)},
		"stalled calls":            {grpc: true, connections: testenv.Size(2, 20), input: rawCalls(4000, nil, 1)},
		"unfinished messages":      {grpc: true, connections: testenv.Size(4, 16), input: rawCalls(1000, large[:60_000], len(large)-60_000)},
		"the most descriptors":     {grpc: true, connections: testenv.Size(2, 20), input: rawCalls(20, message(1000, 4), 0)},
		"answers that stay unread": {grpc: true, unread: true, connections: testenv.Size(2, 20), input: rawCalls(testenv.Size(4000, 100_000), message(1, 4), 0)},
	}
}

func formatEach(n int, format string) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, format, i)
	}
	return text.String()
}

// rawCalls returns the HTTP/2 frames of a connection with n calls, whose messages lack some bytes.
func rawCalls(n int, message []byte, missing int) []byte {
	const data, headers, settings, windowUpdate, endStream, endHeaders = 0, 1, 4, 8, 1, 4
	out := []byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
	frame := func(kind, flags byte, stream int, payload []byte) {
		out = bin.BigEndian.AppendUint32(out, uint32(len(payload))<<8|uint32(kind))
		out = append(bin.BigEndian.AppendUint32(append(out, flags), uint32(stream)), payload...)
	}
	frame(settings, 0, 0, nil)
	frame(windowUpdate, 0, 0, bin.BigEndian.AppendUint32(nil, 1<<30))
	var fields []byte
	for _, f := range [][2]string{
		{":method", "POST"}, {":scheme", "http"}, {":authority", "h"},
		{":path", rlsv3.RateLimitService_ShouldRateLimit_FullMethodName}, {"content-type", "application/grpc"},
	} {
		fields = fmt.Appendf(fields, "\x00%c%s%c%s", len(f[0]), f[0], len(f[1]), f[1])
	}
	body := append(bin.BigEndian.AppendUint32([]byte{0}, uint32(len(message)+missing)), message...)
	for stream := 1; stream < 2*n; stream += 2 {
		frame(headers, endHeaders, stream, fields)
		for rest := bytes.NewBuffer(body); rest.Len() > 0; {
			frame(data, 0, stream, rest.Next(16<<10))
		}
		if missing == 0 {
			frame(data, endStream, stream, nil)
		}
	}
	return out
}

// send returns when each connection has sent all, has been closed, or has not been read for a while.
func (f flood) send(t *testing.T, g *harness.Gate) {
	address := g.HTTP
	if f.grpc {
		address = g.GRPC
	}
	var sending sync.WaitGroup
	defer sending.Wait()
	for range f.connections {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Error(err)
			return
		}
		t.Cleanup(func() { conn.Close() })
		if f.answer != "" {
			sending.Go(func() {
				conn.Write(f.input)
				if got, err := io.ReadAll(conn); !bytes.HasPrefix(got, []byte(f.answer)) {
					t.Errorf("got %.100q, %v; want %s", got, err, f.answer)
				}
			})
			continue
		}
		if !f.unread {
			go io.Copy(io.Discard, conn)
		}
		sending.Go(func() {
			conn.SetWriteDeadline(time.Now().Add(testenv.Size(2*time.Second, 15*time.Second)))
			conn.Write(f.input) // cellgate may close the connection
		})
	}
}

// wantServedDuring makes ordinary requests in both protocols while load runs, on connections that
// it keeps as a proxy does, and then on new ones.
func wantServedDuring(g *harness.Gate, load func()) {
	ask := func(client gateClient, web *http.Client) {
		client.wantVerdicts("+", "user=ada")
		const request = `{"domain":"api","descriptors":[{"entries":[{"key":"user","value":"ada"}]}]}`
		response, err := web.Post("http://"+g.HTTP+"/json", "application/json", strings.NewReader(request))
		if err != nil {
			g.T.Fatal(err)
		}
		defer response.Body.Close()
		if reply, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
			g.T.Fatalf("an ordinary request gets %s: %s", response.Status, reply)
		}
	}
	client, web := grpcClient(g), &http.Client{Timeout: harness.Patience, Transport: &http.Transport{}}
	defer web.CloseIdleConnections()
	ask(client, web)

	done := make(chan struct{})
	go func() {
		defer close(done)
		load()
		time.Sleep(time.Second / 2) // for what the kernel has buffered
	}()
	defer func() { <-done }()
	for {
		select {
		case <-done:
			ask(grpcClient(g), harness.GateHTTP)
			return
		case <-time.After(20 * time.Millisecond):
			ask(client, web)
		}
	}
}

// sendLargeCalls makes calls of the largest size at once, on one connection, and wants each answered.
func sendLargeCalls(t *testing.T, g *harness.Gate) {
	client, request := grpcClient(g), gateRequest("api", "user="+strings.Repeat("x", 4<<20-100))
	var calls sync.WaitGroup
	for range testenv.Size(20, 100) {
		calls.Go(func() {
			// A call is ended if this process is paused in the middle of it, so it gets more tries.
			var err error
			for range 3 {
				if _, err = client.call(request); err == nil {
					return
				}
			}
			t.Error(err)
		})
	}
	calls.Wait()
}

func reloadAndWait(g *harness.Gate) {
	loads := strings.Count(g.Log(), "loaded the rules")
	g.Signal(syscall.SIGHUP)
	harness.WaitFor(g.T, "the rules are loaded again", func() bool { return g.HasEnded() || strings.Count(g.Log(), "loaded the rules") > loads })
}

func plainRules(n int) string {
	return podRules + formatEach(n, "  - key: customer\n    value: c%07d\n    rate_limit: {unit: minute, requests_per_unit: 100}\n")
}

func TestCellgateFitsItsPod(t *testing.T) {
	testenv.SkipUnlessAll(t)
	for name, f := range floods() {
		t.Run(name, func(t *testing.T) {
			g := startInPod(t, podRules)
			wantServedDuring(g, func() { f.send(t, g) })
		})
	}
	t.Run("large calls", func(t *testing.T) {
		g := startInPod(t, podRules)
		wantServedDuring(g, func() { sendLargeCalls(t, g) })
	})
	t.Run("all at once", func(t *testing.T) {
		g := startInPod(t, plainRules(testenv.Size(1000, 10_000)))
		client := grpcClient(g)
		for round := range testenv.Size(20, 2000) { // two million keys fill the counts
			client.ask(strings.Fields(formatEach(1000, fmt.Sprint("user=", round, "-%d ")))...)
		}
		wantServedDuring(g, func() {
			var all sync.WaitGroup
			for _, f := range floods() {
				f.connections, f.answer = min(f.connections, testenv.Size(300, 3000)), ""
				all.Go(func() { f.send(t, g) })
			}
			all.Go(func() {
				for range 5 {
					reloadAndWait(g)
				}
			})
			all.Wait()
		})
	})
}

func TestCellgateReloadsLargeRulesInItsPod(t *testing.T) {
	testenv.SkipUnlessAll(t)
	aliased := podRules + formatEach(testenv.Size(200, 1600), "  - {key: tenant, value: t%d, descriptors: *list}\n")
	aliased = "metadata:\n  list: &list\n" + formatEach(100, "    - {key: path, value: p%d, rate_limit: {unit: minute, requests_per_unit: 9}}\n") + aliased
	const warning = "reloading these rules may exceed the memory limit"
	for name, c := range map[string]struct {
		rules string
		warns bool
	}{
		"10,000 rules": {plainRules(10_000), false},
		"many rules":   {plainRules(testenv.Size(24_000, 60_000)), true},
		"aliases":      {aliased, testenv.Heavy()},
	} {
		t.Run(name, func(t *testing.T) {
			g := startInPod(t, c.rules)
			t.Logf("peak RSS at the start %d MiB", harness.PeakResidentBytes(t, g.Command.Process.Pid)>>20)
			for range testenv.Size(1, 3) {
				reloadAndWait(g)
			}
			if c.warns {
				g.Logs(warning)
			} else if strings.Contains(g.Log(), warning) {
				t.Error("there is a warning")
			}
		})
	}
}
