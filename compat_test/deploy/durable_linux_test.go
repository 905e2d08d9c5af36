package deploy_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// wantBudgetsKept starts a server three times with the same arguments: on a dump.rdb that a server without the
// AOF has left in its folder, and twice after kill -9. All plans and usage must be there each time.
func wantBudgetsKept(t *testing.T, folder, arguments string) {
	testenv.AvoidMidnight(t)
	use := func(client *redis.Client, id string) {
		for _, words := range [][]any{
			{"CL.ASSIGN", id, "PLAN", "pro"},
			{"CL.ASSIGN", id, "LIMIT", "tokens", "month", "1000000/month"},
			{"CL.CHECK", id, "tokens", 900_000},
		} {
			if err := client.Do(t.Context(), words...).Err(); err != nil {
				t.Fatal(err)
			}
		}
	}
	old := harness.Start(t, harness.ShippedPolicyArguments(t)...)
	use(harness.GoRedis(t, old, nil), "caller-0")
	old.Stop(os.Interrupt)
	copyFile(t, filepath.Join(old.Command.Dir, "dump.rdb"), filepath.Join(folder, "dump.rdb"))

	for starts := 1; starts <= 3; starts++ {
		port := testenv.FreePort(t)
		server := testenv.Command(harness.Binary(t, false), append(strings.Fields(arguments),
			"--bind", "127.0.0.1", "--port", fmt.Sprint(port), "--metrics-port", "0", "--requirepass", "x")...)
		server.Dir, server.Stderr = folder, os.Stderr
		if err := server.Start(); err != nil {
			t.Fatal(err)
		}
		kill := func() {
			_ = server.Process.Kill() // fails only if it has ended
			_ = server.Wait()
		}
		t.Cleanup(kill)
		client := harness.GoRedis(t, &harness.Process{Address: testenv.Address(port)}, func(o *redis.Options) { o.Password = "x" })
		harness.WaitFor(t, "the server has loaded", func() bool { return client.DBSize(t.Context()).Err() == nil })
		for n := range starts {
			id := fmt.Sprint("caller-", n)
			got := fmt.Sprint(client.Do(t.Context(), "CL.CHECK", id, "api", 0), client.Do(t.Context(), "CL.CHECK", id, "tokens", 0))
			if !strings.Contains(got, "1000/1m burst 200") || !strings.Contains(got, " 1000000 100000 ") {
				t.Fatalf("at start %d, the plan or the usage is gone: %s", starts, got)
			}
		}
		use(client, fmt.Sprint("caller-", starts))
		kill()
	}
}

// archiveFolder returns a folder with the server and the files that .ci/dist copies into the archive.
func archiveFolder(t *testing.T) string {
	folder := t.TempDir()
	copies := regexp.MustCompile(`(?m)^  (mkdir -p "\$folder"|cp [a-zA-Z]).*$`).FindAllString(harness.ReadText(t, "../../.ci/dist"), -1)
	if err := testenv.RunIn("../..", "bash", "-ec", "folder=$0\n"+strings.Join(copies, "\n"), folder); err != nil {
		t.Fatal(err)
	}
	copyFile(t, harness.StaticBinary(t, "cellserver"), filepath.Join(folder, "cellserver"))
	return folder
}

// TestRecipesKeepBudgets runs each command that starts a server with the example policies. Most are the
// same, and run once.
func TestRecipesKeepBudgets(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	pages := map[string]string{} // by the command's arguments
	for _, pattern := range []string{"README.md", "docs/start/*", "docs/how-to/*", "docs/operate/console.md", "deploy/*.conf", "deploy/archive/*", "deploy/cellgate/*"} {
		files, _ := filepath.Glob("../../" + pattern)
		for _, file := range files {
			for _, found := range regexp.MustCompile("cellserver ([^`\n]*--policy-file deploy/[^`\n]*)").FindAllStringSubmatch(harness.ReadText(t, file), -1) {
				pages[found[1]] = file
			}
		}
	}
	if len(pages) < 2 {
		t.Fatalf("only these commands: %q", pages)
	}
	for arguments, page := range pages {
		t.Run(filepath.Base(page), func(t *testing.T) {
			folder := archiveFolder(t)
			wantBudgetsKept(t, folder, arguments)
			for _, ignored := range []string{"../../.gitignore", "../../.dockerignore"} {
				for _, written := range []string{"dump.rdb", "appendonlydir", "kept-policies.conf"} {
					if _, err := os.Stat(filepath.Join(folder, written)); err != nil || !strings.Contains(harness.ReadText(t, ignored), written) {
						t.Errorf("%s is not written, or not in %s: %v", written, ignored, err)
					}
				}
			}
		})
	}
}
