package process_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestShadowTrialOfTheManual follows the steps of the page on choosing a limit. The shadow limit must report a
// caller whom the old limit allows, and afterwards it must be enforced in place of the old limit.
func TestShadowTrialOfTheManual(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const page = "how-to/choose-a-limit.md"
	setup := harness.CodeBlocks(t, page, "Choosing a limit from real traffic", 1)
	shadow, enforce := harness.CodeBlocks(t, page, "2. Shadow", 4), harness.CodeBlocks(t, page, "3. Enforce", 3)
	addLimit, startServer, sendCalls, addUp := shadow[0], shadow[1], shadow[2], shadow[3]
	edit, compare, replace := enforce[0], enforce[1], enforce[2]

	deploy, err := filepath.Abs("../../deploy")
	if err != nil {
		t.Fatal(err)
	}
	dir, port := t.TempDir(), testenv.FreePort(t)
	adapt := strings.NewReplacer(
		"cellserver ", harness.Binary(t, false)+" ",
		"deploy/", deploy+"/",
		"redis-cli ", fmt.Sprint(realredis.Tool(t, "redis-cli"), " -p ", port, " "),
		"jq ", realredis.Tool(t, "jq")+" ",
	).Replace
	run := func(step string, wantCode int) string {
		t.Helper()
		shell := testenv.Command(realredis.Tool(t, "sh"), "-c", adapt(step))
		shell.Dir = dir
		out, err := shell.CombinedOutput()
		if shell.ProcessState.ExitCode() != wantCode {
			t.Fatalf("%s: %v, want the exit code %d\n%s", step, err, wantCode, out)
		}
		return string(out)
	}
	start := func() *exec.Cmd {
		server := testenv.Command(realredis.Tool(t, "sh"), "-c", fmt.Sprint("exec ", adapt(strings.TrimSpace(startServer)), " --port ", port))
		server.Dir = dir
		if err := server.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = server.Process.Kill() // fails only where it has ended
			_ = server.Wait()
		})
		harness.WaitFor(t, "the server answers", func() bool { return run("redis-cli PING || true", 0) == "PONG\n" })
		return server
	}

	run(setup[0], 0)
	run(addLimit, 0)
	server := start()
	run(sendCalls, 0)
	// A stopping server logs its refusals at once, which spares the page's minute of waiting.
	run("redis-cli SHUTDOWN", 0)
	if err := server.Wait(); err != nil {
		t.Fatalf("the server has ended with %v", err)
	}
	// The page shows 5. On a busy machine the bucket regains tokens between the calls.
	if out := run(addUp, 0); !regexp.MustCompile(`^{\s+"globex": [1-5]\s+}\n$`).MatchString(out) {
		t.Fatalf("the shadow limit reports %s, want up to 5 calls of globex", out)
	}

	start()
	run(edit, 0)
	shown := strings.ReplaceAll(harness.DocSection(t, page, "3. Enforce"), "\n   ", "\n")
	if out := run(compare, 1); !strings.Contains(shown, "```\n"+out+"```") {
		t.Errorf("the page does not show what %s prints:\n%s", compare, out)
	}
	run(replace, 0)
	// A cost of 11 fits the old limit's burst, but not the new one's.
	harness.WaitFor(t, "only the new limit is enforced", func() bool {
		reply := run("redis-cli CL.CHECK initech api 11", 0)
		return strings.HasPrefix(reply, "1\n") && !strings.Contains(reply, "minute")
	})
}
