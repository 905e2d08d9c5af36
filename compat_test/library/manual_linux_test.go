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

// limiterProgram runs the library page's first block and then the README's. The page's second
// block is only set up.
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
%s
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
	source := fmt.Sprintf(limiterProgram, harness.CodeBlocks(t, "reference/go.md", "The Go library", 1)[0],
		harness.CodeBlocks(t, "reference/go.md", "Who the caller is", 1)[0])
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

// budgetProgram runs the library page's blocks on several callers and on costs.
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
	func() {
%s}()
	func() {
%s}()
	for range 2 {
%s
		fmt.Println(d.Err)
	}
}
`

func TestLimiterBudgetsInTheManual(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	n := harness.StartSingleStore(t, harness.ShippedPolicyArguments(t)...)[0]
	reserve := harness.CodeBlocks(t, "reference/go.md", "Costs that are known afterwards", 1)[0]
	chargeOnce := harness.CodeBlocks(t, "reference/go.md", "Without a reservation", 1)[0]
	decide := harness.CodeBlocks(t, "reference/go.md", "A user and an organisation", 1)[0]
	if err := startGoProgram(t, fmt.Sprintf(budgetProgram, n.URL(), decide, reserve, chargeOnce)).Wait(); err != nil {
		t.Fatal(err)
	}
	if tokens, places := n.Used(t, "acme tokens"), n.Used(t, "{acme}alice streams"); tokens != 600+750+500 || places != 0 {
		t.Errorf("%d tokens and %d places are used", tokens, places)
	}
}
