package library_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// limiterProgram runs the library page's first block, and then serves a limit. The middleware with a
// key for each caller and route is only set up.
const limiterProgram = `package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/netip"
	"time"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

var ctx, user, mux = context.Background(), "alice", http.NewServeMux()

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func page() {
%s
	proxies := httplimit.ClientAddress{TrustedProxies: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}}
	limit, err := httplimit.New(l, httplimit.Config{
		Limits: []limiter.Limit{{Name: "api", Count: 100, Period: time.Minute}},
		Key:    httplimit.Join(httplimit.Header("X-API-Key", proxies.Key), httplimit.Route(mux)),
	})
	check(err)
	limit(mux)
}

func main() {
	page()
	mux.HandleFunc("/", func(http.ResponseWriter, *http.Request) {})
	l, err := limiter.New(limiter.Config{URL: "redis://127.0.0.1:6379"})
	check(err)
	limit, err := httplimit.New(l, httplimit.Config{Limits: []limiter.Limit{{Name: "api", Count: 100, Period: time.Minute}}})
	check(err)
	check(http.ListenAndServe("127.0.0.1:8080", limit(mux)))
}
`

func TestLimiterCodeInTheManual(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	server, address := harness.Start(t, "--save", ""), testenv.Address(testenv.FreePort(t))
	responses := harness.CodeBlocks(t, "reference/libraries.md", "Responses", 1)
	source := fmt.Sprintf(limiterProgram, harness.CodeBlocks(t, "reference/go.md", "The Go library", 1)[0])
	// A busy machine can miss the default timeout, and refill a minute's bucket as fast as it is used.
	source = strings.NewReplacer(
		`127.0.0.1:6379"`, server.Address+`", Timeout: time.Minute`, "127.0.0.1:8080", address, "Period: time.Minute", "Period: 100 * time.Hour",
	).Replace(source)
	dir := t.TempDir()
	harness.WriteText(t, filepath.Join(dir, "main.go"), source)
	if output, err := testenv.Command("go", "build", "-o", filepath.Join(dir, "app"), filepath.Join(dir, "main.go")).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	app := testenv.CommandContext(t.Context(), filepath.Join(dir, "app"))
	if err := app.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { app.Wait() })

	var response *http.Response
	var err error
	get := func() bool {
		if response, err = http.Get("http://" + address); err == nil {
			response.Body.Close()
		}
		return err == nil
	}
	harness.WaitFor(t, "the program to listen", get)
	for i := range 100 {
		if response.StatusCode != http.StatusOK || !get() {
			t.Fatalf("request %d: %v, %v", i+1, response, err)
		}
	}
	status, fields, _ := strings.Cut(strings.TrimSpace(responses[0]), "\n")
	if got := response.Proto + " " + response.Status; got != status {
		t.Errorf("request 101: %s, want %s", got, status)
	}
	for field := range strings.Lines(fields) {
		if name, _, _ := strings.Cut(field, ":"); response.Header.Get(name) == "" {
			t.Errorf("the refusal lacks %s", name)
		}
	}
	if n := harness.GoRedis(t, server, nil).Exists(t.Context(), "rl:{alice}:login:5/1h", "rl:{127.0.0.1}:api:100/100h").Val(); n != 2 {
		t.Errorf("the server has %d of the two keys", n)
	}
}

// budgetProgram decides for several callers, runs the library page's reservation, and repeats a charge.
const budgetProgram = `package main

import (
	"context"
	"fmt"
	"time"

	"github.com/cellserver/cellserver/limiter"
)

func main() {
	ctx := context.Background()
	l, _ := limiter.New(limiter.Config{URL: %q, Timeout: time.Minute, ConnectTimeout: time.Minute})
	defer l.Close()
	l.Decide(ctx, "{acme}alice",
		limiter.Policy{Name: "api"},
		limiter.Limit{Name: "uploads", Count: 10, Period: time.Hour},
		limiter.Policy{Name: "tokens", Key: "acme", Cost: 600},
	)
	func() {
%s}()
	for range 2 {
		d := l.ChargeOnce(ctx, "acme", limiter.Policy{Name: "tokens"}, 500, "event-81")
		fmt.Println(d.Err)
	}
}
`

func TestLimiterBudgetsInTheManual(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	n := harness.StartSingleStore(t, harness.ShippedPolicyArguments(t)...)[0]
	reserve := harness.CodeBlocks(t, "reference/go.md", "Reservations", 1)[0]
	if err := startGoProgram(t, fmt.Sprintf(budgetProgram, n.URL(), reserve)).Wait(); err != nil {
		t.Fatal(err)
	}
	if tokens, places := n.Used(t, "acme tokens"), n.Used(t, "{acme}alice streams"); tokens != 600+750+500 || places != 0 {
		t.Errorf("%d tokens and %d places are used", tokens, places)
	}
}
