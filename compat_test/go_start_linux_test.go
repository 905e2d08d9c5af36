package compat_test

import (
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testenv"
)

// TestGoStartPage runs the program of docs/start/go.md, with its limit and with its policy.
func TestGoStartPage(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	withLimit := codeBlocks(t, "start/go.md", "Limit requests", 1)[0]
	withPolicy := regexp.MustCompile(`Limits: .*\n`).ReplaceAllLiteralString(
		strings.Replace(withLimit, "\t\"time\"\n", "", 1), codeBlocks(t, "start/go.md", "Use a policy", 1)[0])
	policies, err := filepath.Abs("../deploy/policies.conf")
	if err != nil {
		t.Fatal(err)
	}
	for name, source := range map[string]string{"api": withLimit, "api/minute": withPolicy} {
		t.Run(name, func(t *testing.T) {
			server, address := start(t, "--save", "", "--policy-file", policies), testenv.Address(testenv.FreePort(t))
			// A busy machine can miss the default timeout. 60e9 is a minute, without package time.
			source = strings.NewReplacer(`127.0.0.1:6379"`, server.address+`", Timeout: 60e9`, "127.0.0.1:8080", address).Replace(source)
			main, program := filepath.Join(t.TempDir(), "main.go"), filepath.Join(t.TempDir(), "app")
			writeText(t, main, source)
			if output, err := testenv.Command("go", "build", "-o", program, main).CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, output)
			}
			app := testenv.CommandContext(t.Context(), program)
			if err := app.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { app.Wait() })

			var response *http.Response
			get := func() bool {
				var err error
				if response, err = http.Get("http://" + address); err == nil {
					response.Body.Close()
				}
				return err == nil
			}
			waitFor(t, "the program to listen", get)
			if got, want := response.Header.Get("RateLimit"), `"`+name+`";r=19;`; !strings.Contains(got, want) {
				t.Errorf("the first response has RateLimit: %s, want %s", got, want)
			}
			waitFor(t, "a refusal", func() bool { return get() && response.StatusCode == http.StatusTooManyRequests })
		})
	}
}
