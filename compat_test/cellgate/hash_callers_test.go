package cellgate_test

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/rule/caller"
	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// releaseWithClearTokens is 1.1.0, whose cellgate stored the values of X-Auth-Token as they are.
const releaseWithClearTokens = "ac0cc0e3"

// The rules count a token by a policy and by limits of their own, and a customer under the same key.
const tokenRules = `
domain: api
descriptors:
  - {key: u, HASH metadata: {cellserver: {policy: api}}}
  - key: own
    descriptors:
      - key: u
        rate_limit: {rule: 9/month}
        metadata: {cellserver: {limits: [{rule: 9/1000h}, {rule: 9/1000h log}, {rule: 9/1000h sliding}]}}
check:
  descriptors:
    - {when: {headers: {X-Auth-Token: "*"}}, entries: [{key: u, header: X-Auth-Token}]}
    - {when: {headers: {X-Own-Token: "*"}}, entries: [{key: own, value: own}, {key: u, header: X-Own-Token}]}
    - {when: {headers: {X-Customer: "*"}}, entries: [{key: u, header: X-Customer}]}
`

func TestNewlyHashedCallersKeepTheirPlansAndUsage(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	python := realredis.Tool(t, "python3")
	realredis.Tool(t, "redis-cli")
	oldGate := oldrelease.Build(t, releaseWithClearTokens, "cellgate", "./cmd/cellgate")
	harness.OnBothStores(t, func(t *testing.T, start harness.StoreStarter) {
		dir := t.TempDir()
		file := func(name, content string) string {
			path := filepath.Join(dir, name)
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			return path
		}
		store := start(t, "--appendonly", "yes", "--policy-file", file("policies.conf", "api month 5/month\napi:pro month 9/month\n"))
		flags := func(hash string) []string {
			rules := harness.WriteGateRules(t, strings.Replace(tokenRules, "HASH", hash, 1))
			return []string{"--rules=" + rules, "--store=" + store.URL(), harness.LongStoreTimeout, "--log-refusals=values"}
		}
		assign := func(words ...any) {
			takes := func(n *harness.StoreNode) bool {
				return n.Client.Do(t.Context(), append([]any{"CL.ASSIGN"}, words...)...).Err() == nil
			}
			if !slices.ContainsFunc(store, takes) {
				t.Fatalf("no node takes the assignment %v", words)
			}
		}
		tokens := []string{"SECRET-1", "SECRET 2, 100% a=b", "SECRET-é", "SECRET" + strings.Repeat("x", 200)}
		callers := [][]string{{"X-Customer", "acme"}}
		assign("acme", "PLAN", "pro")
		for _, token := range tokens {
			assign(token, "PLAN", "pro", "EX", 86400)
			callers = append(callers, []string{"X-Auth-Token", token}, []string{"X-Own-Token", token})
		}
		assign("SECRET-blocked", "BLOCK")
		ask := func(g *harness.Gate, times, want int) {
			t.Helper()
			for _, header := range slices.Repeat(callers, times) {
				if status, reply := harness.AskGate(http.MethodGet, "http://"+g.HTTP+"/check", "", header...); status != want {
					t.Fatalf("%q: got %d %s, want %d", header, status, reply, want)
				}
			}
		}
		credentials := file("credentials", strings.Join(tokens, "\r\n")+"\n\nSECRET-blocked\n")
		script := func(step string) {
			for _, n := range store {
				cmd := testenv.Command(python, "../../deploy/cellgate/hash-callers.py", step, "u", credentials, "-u", n.URL())
				if out, err := cmd.CombinedOutput(); err != nil {
					t.Fatalf("%s: %v\n%s", step, err, out)
				}
			}
		}

		// Each caller has 9 calls, and spends 3 under each of the old cellgate, hash: false and the hash.
		old := harness.LaunchGate(t, oldGate, nil, flags("")...)
		harness.WaitFor(t, "the old cellgate is ready", func() bool { return harness.GateReadyLine.MatchString(old.Log()) })
		ask(old, 2, http.StatusOK)
		old = harness.LaunchGate(t, oldGate, nil, flags("hash: false,")...)
		harness.WaitFor(t, "the old cellgate takes hash: false", func() bool { return harness.GateReadyLine.MatchString(old.Log()) })
		ask(old, 1, http.StatusOK)
		ask(harness.StartCellgate(t, flags("hash: false,")...), 3, http.StatusOK)
		script("delete") // too early, so it must keep all
		script("copy")
		g := harness.StartCellgate(t, flags("")...)
		ask(g, 3, http.StatusOK)
		script("copy") // too late, so it must change nothing
		script("delete")
		ask(g, 1, http.StatusTooManyRequests)
		callers = [][]string{{"X-Auth-Token", "SECRET-blocked"}}
		ask(g, 1, http.StatusTooManyRequests)

		g.Logs("u=" + caller.CredentialHash(tokens[0]))
		shown := g.Log() + g.DebugPage("/metrics") + g.DebugPage("/rlconfig")
		for _, n := range store {
			shown += n.Do(t, "KEYS", "*")
			n.Await(t, "started", "BGREWRITEAOF")
			n.Await(t, "aof_rewrite_in_progress:0", "INFO", "persistence")
			n.Await(t, "OK", "SAVE")
			harness.WaitFor(t, "no file of the store has a token", func() bool { return !filesContain(t, n, "SECRET") })
		}
		if strings.Contains(shown, "SECRET") || !strings.Contains(shown, "cl:{acme}") {
			t.Errorf("want the customer's name and no token in\n%s", shown)
		}
		isEnding := func(n *harness.StoreNode) bool {
			usage := n.Client.Do(t.Context(), "CL.USAGE", caller.CredentialHash(tokens[0])).Val() // nil on another node
			return strings.Contains(fmt.Sprint(usage), "ends_in_ms:8")
		}
		if !slices.ContainsFunc(store, isEnding) {
			t.Error("the temporary plan has lost its end")
		}
	})
}

// filesContain reports whether a file in the server's directory has a text.
func filesContain(t *testing.T, n *harness.StoreNode, text string) (found bool) {
	dir := n.Client.ConfigGet(t.Context(), "dir").Val()["dir"]
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		content, _ := os.ReadFile(path) // a directory has none, and a rewrite removes files
		found = found || strings.Contains(string(content), text)
		return nil
	})
	if err != nil || dir == "" {
		t.Fatalf("reading the directory %q: %v", dir, err)
	}
	return found
}
