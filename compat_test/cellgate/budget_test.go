package cellgate_test

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const (
	exampleBudget = "--rules=../../deploy/cellgate/budget.yaml"
	demoKey       = "X-Api-Key: demo"
)

var nginxBudget = proxyKind{
	program: "nginx", files: nginxFiles("nginx-budget.conf"), timeout: "100ms",
	arguments: "-p DIR -e stderr -c DIR/nginx-budget.conf", ownHeaders: []string{"X-Cost"},
}

// longChargeTimeouts is the edit that lets a charge outlast a pause of the machine.
var longChargeTimeouts = []string{"timeout 1s", "timeout 60s"}

// awaitCharged waits until so many tokens are charged in all. nginx sends a cost after the response.
func awaitCharged(g *harness.Gate, tokens float64) {
	g.T.Helper()
	harness.WaitFor(g.T, fmt.Sprint(tokens, " tokens are charged"), func() bool {
		return g.Metric("ratelimit_service_rate_limit_total_hits") == tokens
	})
}

func (p *frontProxy) wantTokens(reply proxyReply, name string, tokens int) {
	p.t.Helper()
	if got := reply.header.Get("RateLimit"); !strings.HasPrefix(got+";", fmt.Sprintf("%q;r=%d;", name, tokens)) {
		p.t.Errorf("RateLimit is %q, want %d tokens of %s", got, tokens, name)
	}
}

func TestCellgateNginxBudget(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	p, g := nginxBudget.startWithCellgate(t, []string{exampleBudget, "--log-refusals=values"}, longChargeTimeouts...)

	// A client chooses neither its cost nor its name, and reaches none of cellgate's routes.
	claims := []string{demoKey, "X-Cellgate-Cost: 1", "X-Cost: 1", "X-Customer: other"}
	p.refuses(401, "GET /", claims[1:]...)
	p.refuses(404, "POST /_cellgate_charge", claims...)
	p.passes(200, "POST /charge?cost=0", claims...)

	// A success without a proper cost is reported, and an error without one is not.
	p.passes(500, "GET /?cost=none&status=500", claims...)
	p.passes(200, "GET /?cost=none", claims...)
	p.passes(200, "GET /?cost=many", claims...)
	g.Logs("cost=none")
	g.Logs("cost=many")
	if n := g.Metric(`cellgate_misconfigured_requests_total{reason="bad_cost"`); n != 2 {
		t.Errorf("%v bad costs, want 2", n)
	}

	p.wantTokens(p.passes(200, "POST /?cost=600 a prompt", claims...), "tokens", 1000)
	awaitCharged(g, 600)
	p.wantTokens(p.passes(500, "GET /?cost=600&status=500", claims...), "tokens", 400)
	awaitCharged(g, 1200)
	third := p.refuses(429, "POST /?cost=600 a prompt", claims...)
	if p.wantTokens(third, "tokens", 0); third.header.Get("Retry-After") == "" {
		t.Error("there is no Retry-After")
	}
	g.Logs(`rule=llm.customer descriptor="customer=acme" reason=over_limit limit=tokens`)

	g.Kill()
	p.passes(200, "POST /?cost=600 a prompt", demoKey)
}

func TestCellgateNginxChargesAClientThatHangsUp(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	arrived, gone := make(chan struct{}), make(chan struct{})
	kind := nginxBudget.withApplication(t, func(w http.ResponseWriter, _ *http.Request) {
		close(arrived)
		select {
		case <-gone:
		case <-t.Context().Done():
		}
		w.Header().Set("X-Cost", "600")
		w.Write(make([]byte, 1<<20))
	})
	p, g := kind.startWithCellgate(t, []string{exampleBudget}, longChargeTimeouts...)

	conn, err := net.Dial("tcp", strings.TrimPrefix(p.url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprint(conn, "GET / HTTP/1.1\r\nHost: a\r\n"+demoKey+"\r\n\r\n")
	harness.WaitFor(t, "the request reaches the application", func() bool {
		select {
		case <-arrived:
			return true
		default:
			return false
		}
	})
	conn.Close()
	p.refuses(401, "GET /") // nginx has seen the first connection end by now
	close(gone)
	awaitCharged(g, 600)
}

// TestCellgateNginxChargesWhateverTheSiteDoes: the cost arrives once, and the client does not see it.
func TestCellgateNginxChargesWhateverTheSiteDoes(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	p, g := nginxBudget.startWithCellgate(t, []string{exampleBudget}, append(longChargeTimeouts,
		nginxHTTPLine, nginxHTTPLine+"proxy_hide_header X-Cost; proxy_intercept_errors on; error_page 404 /;",
		nginxSiteLine, nginxSiteLine+`
			location /hidden { proxy_hide_header X-Cost; add_header X-Own a; proxy_pass http://127.0.0.1:3000; }
			location /files { try_files /missing /?cost=100; }
			location /fixed { add_header X-Cost 100; return 200; }`)...)
	for i, target := range []string{"/?cost=100", "/hidden?cost=100", "/files", "/fixed"} {
		if reply := p.send("GET "+target, demoKey); reply.status != 200 || reply.header.Get("X-Cost") != "" {
			t.Errorf("%s: got %d with the cost %q, want 200 without it", target, reply.status, reply.header.Get("X-Cost"))
		}
		awaitCharged(g, float64(100*(i+1)))
	}
}
