package library_test

import (
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestGoStartPage runs the program of docs/start/go.md, with its limit and with its policy.
func TestGoStartPage(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	withLimit := harness.CodeBlocks(t, "start/go.md", "Limit requests", 1)[0]
	withPolicy := regexp.MustCompile(`Limits: .*\n`).ReplaceAllLiteralString(
		withLimit, harness.CodeBlocks(t, "start/go.md", "Use a policy", 1)[0])
	for name, source := range map[string]string{"api": withLimit, "web/minute": withPolicy} {
		t.Run(name, func(t *testing.T) {
			server, address := harness.StartSingleStore(t, harness.ShippedPolicyArguments(t)...)[0], testenv.Address(testenv.FreePort(t))
			// A busy machine can miss the default timeout.
			source = strings.NewReplacer(`127.0.0.1:6379"`, server.Address+`", Timeout: time.Minute`, "127.0.0.1:8080", address).Replace(source)
			startGoProgram(t, source)

			var response *http.Response
			get := func() bool {
				var err error
				if response, err = http.Get("http://" + address); err == nil {
					response.Body.Close()
				}
				return err == nil
			}
			harness.WaitFor(t, "the program to listen", get)
			if got, want := response.Header.Get("RateLimit"), `"`+name+`";r=19;`; !strings.Contains(got, want) {
				t.Errorf("the first response has RateLimit: %s, want %s", got, want)
			}
			harness.WaitFor(t, "a refusal", func() bool { return get() && response.StatusCode == http.StatusTooManyRequests })
		})
	}
}

// TestGoStartPageCountsByUser runs the start page's Key function, with and without a trusted proxy.
func TestGoStartPageCountsByUser(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	key := harness.CodeBlocks(t, "start/go.md", "Count by user or API key", 1)[0]
	program := strings.Replace(harness.CodeBlocks(t, "start/go.md", "Limit requests", 1)[0], "}},\n", "}},\n"+key, 1)
	setting := regexp.MustCompile(`httplimit\.ClientAddress\{.+\}`).FindString(harness.DocSection(t, "reference/libraries.md", "Behind a proxy"))
	listed := strings.NewReplacer(`"net/http"`, `"net/http"; "net/netip"`,
		"httplimit.ClientAddress{}", strings.Replace(setting, "10.0.5.0/24", "127.0.0.1/32", 1)).Replace(program)
	user := "rl:{user:42}:api:100/100h"
	for program, want := range map[string][]string{program: {user}, listed: {"rl:{203.0.113.7}:api:100/100h", user}} {
		t.Run(want[0], func(t *testing.T) {
			server, address := harness.Start(t, "--save", ""), testenv.Address(testenv.FreePort(t))
			startGoProgram(t, strings.NewReplacer(
				`127.0.0.1:6379"`, server.Address+`", Timeout: time.Minute`, "127.0.0.1:8080", address,
				"Period: time.Minute", "Period: 100 * time.Hour", // so that the keys outlast the test
			).Replace(program))
			for _, apiKey := range []string{"demo-key", "made-up", ""} {
				harness.WaitFor(t, "a response", func() bool {
					request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address, nil)
					request.Header.Set("X-API-Key", apiKey)
					request.Header.Set("X-Forwarded-For", "203.0.113.7")
					response, err := http.DefaultClient.Do(request)
					return err == nil && response.Body.Close() == nil
				})
			}
			got := harness.GoRedis(t, server, nil).Keys(t.Context(), "*").Val()
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Errorf("after a valid, a made-up and an empty API key, the server has %q, want %q", got, want)
			}
		})
	}
}

// TestGoReferenceTest runs the test of docs/reference/go.md, as it stands and with a mistyped plan.
func TestGoReferenceTest(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	dir, source := t.TempDir(), harness.CodeBlocks(t, "reference/go.md", "Testing", 1)[0]
	policies, err := os.ReadFile("../../deploy/policies.conf")
	if err != nil {
		t.Fatal(err)
	}
	harness.WriteText(t, filepath.Join(dir, "policies.conf"), string(policies))
	_, test, _ := strings.Cut(source, "func TestPro")
	mistyped := "func TestTypo" + strings.ReplaceAll(test, `"pro"`, `"por"`)
	harness.WriteText(t, filepath.Join(dir, "app_test.go"), source+mistyped)
	output, _ := testenv.Command("go", "test", "-v", filepath.Join(dir, "app_test.go")).CombinedOutput()
	if !regexp.MustCompile(`(?s)--- PASS: TestPro.*app_test.go:\d+: limitertest: unknown plan "por".*--- FAIL: TestTypo`).Match(output) {
		t.Errorf("the output is:\n%s", output)
	}
}

// TestGoStreamShutsDown runs the stream of docs/reference/go.md, with a model that pauses after its first word.
func TestGoStreamShutsDown(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	n, address := harness.StartSingleStore(t, harness.ShippedPolicyArguments(t)...)[0], testenv.Address(testenv.FreePort(t))
	app := startGoProgram(t, strings.NewReplacer(
		`127.0.0.1:6379"`, n.Address+`", Timeout: time.Minute`, "127.0.0.1:8080", address,
		"After(time.Second)", "After(time.Hour)", "10*time.Second", "time.Millisecond",
	).Replace(harness.CodeBlocks(t, "reference/go.md", "A streamed response", 1)[0]))
	stream := func() (response *http.Response) {
		harness.WaitFor(t, "the first word", func() bool {
			var err error
			response, err = http.Get("http://" + address)
			return err == nil
		})
		return response
	}
	has := func(tokens, places int64) bool {
		return n.Used(t, "acme tokens") == tokens && n.Used(t, "{acme}alice streams") == places
	}
	stream().Body.Close()
	harness.WaitFor(t, "a hang-up is settled", func() bool { return has(100, 0) })
	defer stream().Body.Close()
	if !has(2100, 1) {
		t.Error("the stream does not hold its estimate and a place")
	}
	if err := errors.Join(app.Process.Signal(syscall.SIGTERM), app.Wait()); err != nil {
		t.Fatal(err)
	}
	harness.WaitFor(t, "the stream is settled", func() bool { return has(200, 0) })
}

// startGoProgram builds and starts a program, which is killed when the test ends.
func startGoProgram(t *testing.T, source string) *exec.Cmd {
	main, program := filepath.Join(t.TempDir(), "main.go"), filepath.Join(t.TempDir(), "app")
	harness.WriteText(t, main, source)
	if output, err := testenv.Command("go", "build", "-o", program, main).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	app := testenv.CommandContext(t.Context(), program)
	if err := app.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { app.Wait() })
	return app
}
