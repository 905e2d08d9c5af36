package deploy_test

import (
	"crypto/tls"
	"crypto/x509"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// TestRecipeTLS pastes the manual's steps, and then connects with the library and without TLS.
func TestRecipeTLS(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	realredis.Tool(t, "openssl")
	realredis.Tool(t, "redis-cli")
	dir, port := t.TempDir(), strconv.Itoa(testenv.FreePort(t))
	local := strings.NewReplacer("6379", port, "cellserver", "exec "+harness.Binary(t, false))
	steps := harness.CodeBlocks(t, securityPage, "TLS", 3)
	if out, err := pasted(t, dir, steps[0]).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	server := pasted(t, dir, local.Replace(steps[1]))
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	defer server.Wait()
	defer server.Process.Kill()
	harness.WaitFor(t, "a decision over TLS", func() bool {
		out, _ := pasted(t, dir, local.Replace(steps[2])).Output()
		return string(out) == "0\n16\n15\n-1\n2\n"
	})
	if out, err := pasted(t, dir, "redis-cli -e -p "+port+" PING").CombinedOutput(); err == nil {
		t.Errorf("a client without TLS got %s", out)
	}

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(harness.ReadText(t, filepath.Join(dir, "cert.pem"))))
	l := harness.OpenLimiter(t, limiter.Config{URL: "rediss://127.0.0.1:" + port, TLS: &tls.Config{RootCAs: roots}})
	if d := l.Decide(t.Context(), "alice", limiter.Limit{Name: "mail", Count: 5, Period: time.Hour}); d.Err != nil {
		t.Errorf("the library: %v", d.Err)
	}
}
