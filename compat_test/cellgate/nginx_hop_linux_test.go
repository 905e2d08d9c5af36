package cellgate_test

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// nginxOneBlock is nginx without the hop from the front block to the site.
var nginxOneBlock = proxyKind{
	program: "nginx", files: []string{"../../compat_test/cellgate/testdata/nginx-one-block.conf"}, timeout: "100ms",
	arguments: "-p DIR -e stderr -c DIR/nginx-one-block.conf",
}

// A hopLoad is a shape of traffic.
type hopLoad struct {
	name                       string
	upload, download, requests int
}

// hopFigures are what a request took in one round, in microseconds.
type hopFigures struct{ latency, elapsed, cpu float64 }

// BenchmarkNginxHop measures what the front block costs. The two layouts take turns, and each figure is
// the median of the rounds. The range is that of the rounds' ratios.
func BenchmarkNginxHop(b *testing.B) {
	const large = 1 << 20
	content := make([]byte, large)
	application := func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // the client reports a failure
		size := 0
		fmt.Sscan(r.URL.RawQuery, &size)
		w.Header().Set("Content-Length", fmt.Sprint(size))
		w.Write(content[:size])
	}
	files := harness.MakeCertificates(b)
	g := harness.StartCellgate(b, "--headers=quota", "--rules="+harness.WriteGateRules(b,
		yearlyRules(1e9, "client")+"check: {descriptors: [{entries: [{key: client, from: address}]}]}"))

	for _, scheme := range []string{"http", "https"} {
		oneEdits := []string{"100ms", "60s", "events {}", "events { worker_connections 4096; }", "access_log off;", "access_log access.log;"}
		twoEdits := slices.Clone(oneEdits[:4])
		if scheme == "https" {
			oneEdits = append(oneEdits, nginxFrontListen, "listen 127.0.0.1:8000 ssl; ssl_protocols TLSv1.3;"+nginxCertificate(files))
			twoEdits = slices.Concat(twoEdits, nginxTLS(), []string{nginxHTTPLine, nginxHTTPLine + "ssl_protocols TLSv1.3;" + nginxCertificate(files)})
		}
		one := nginxOneBlock.withApplication(b, application).start(b, g.HTTP, oneEdits...)
		two := nginxProxy.withApplication(b, application).start(b, g.HTTP, twoEdits...)
		for _, p := range []*frontProxy{one, two} {
			p.url = strings.Replace(p.url, "http", scheme, 1)
			p.client = &http.Client{Timeout: harness.Patience, Transport: &http.Transport{
				MaxIdleConnsPerHost: 32, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
			}}
		}
		for _, load := range []hopLoad{
			{"small", 0, 100, testenv.Size(320, 4000)},
			{"download", 0, large, testenv.Size(32, 320)},
			{"upload", large, 100, testenv.Size(32, 320)},
		} {
			for _, clients := range []int{1, 32} {
				b.Run(fmt.Sprintf("%s/%s/clients=%d", scheme, load.name, clients), func(b *testing.B) {
					compareLayouts(b, [2]*frontProxy{one, two}, load, clients)
				})
			}
		}
	}
}

func compareLayouts(b *testing.B, layouts [2]*frontProxy, load hopLoad, clients int) {
	var rounds [2][]hopFigures
	for _, p := range layouts {
		p.measure(b, load, clients) // opens the connections
	}
	for b.Loop() {
		for round := range testenv.Size(1, 9) {
			for _, i := range []int{round % 2, 1 - round%2} {
				rounds[i] = append(rounds[i], layouts[i].measure(b, load, clients))
			}
		}
	}
	b.ReportMetric(0, "ns/op") // hides the time of the whole scenario
	report := func(name string, figure func(hopFigures) float64) {
		var one, two, ratios []float64
		for i := range rounds[0] {
			one, two = append(one, figure(rounds[0][i])), append(two, figure(rounds[1][i]))
			ratios = append(ratios, two[i]/one[i])
		}
		b.Logf("%-20s one block %6.0f µs, with the front block %6.0f µs: %.2f times [%.2f..%.2f]",
			name, median(one), median(two), median(ratios), slices.Min(ratios), slices.Max(ratios))
	}
	report("median latency", func(f hopFigures) float64 { return f.latency })
	report("elapsed per request", func(f hopFigures) float64 { return f.elapsed })
	report("nginx's CPU time", func(f hopFigures) float64 { return f.cpu })
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// measure sends one round of requests.
func (p *frontProxy) measure(b *testing.B, load hopLoad, clients int) hopFigures {
	body, latencies := make([]byte, load.upload), make([]float64, load.requests)
	cpu, start := p.cpuMicroseconds(), time.Now()
	var running sync.WaitGroup
	for client := range clients {
		running.Go(func() {
			for i := client; i < load.requests; i += clients {
				sent := time.Now()
				response, err := p.client.Post(fmt.Sprint(p.url, "/?", load.download), "", bytes.NewReader(body))
				if err != nil {
					b.Error(err)
					return
				}
				n, err := io.Copy(io.Discard, response.Body)
				response.Body.Close()
				if err != nil || int(n) != load.download || response.Header.Get("RateLimit") == "" {
					b.Errorf("got %s, %d bytes and the headers %v: %v", response.Status, n, response.Header, err)
					return
				}
				latencies[i] = float64(time.Since(sent).Microseconds())
			}
		})
	}
	running.Wait()
	n := float64(load.requests)
	return hopFigures{median(latencies), float64(time.Since(start).Microseconds()) / n, (p.cpuMicroseconds() - cpu) / n}
}

// cpuMicroseconds returns the CPU time of a proxy that has only one thread.
func (p *frontProxy) cpuMicroseconds() float64 {
	var nanoseconds float64
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/schedstat", p.process.Command.Process.Pid))
	if err == nil {
		_, err = fmt.Sscan(string(text), &nanoseconds)
	}
	if err != nil {
		p.t.Fatal(err)
	}
	return nanoseconds / 1000
}
