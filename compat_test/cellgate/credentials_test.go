package cellgate_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// exampleKey is an API key, and exampleKeyHash what the manual's command prints for it.
const exampleKey, exampleKeyHash = "sk_live_MADEUP123", "RqD5vRGIP1EShqApvAY7uFyo"

// wantOnlyTheHash requires that the store has the hash of exampleKey, and that nothing shows the key.
func wantOnlyTheHash(t *testing.T, store *harness.StoreNode, g *harness.Gate) {
	t.Helper()
	keys := store.Do(t, "KEYS", "*")
	if !strings.Contains(keys, "gate:{api:export_key="+exampleKeyHash+"}") {
		t.Errorf("the store lacks the hash: %s", keys)
	}
	for _, text := range []string{keys, g.Log(), g.DebugPage("/metrics"), g.DebugPage("/rlconfig")} {
		if strings.Contains(text, exampleKey) {
			t.Errorf("the key is in %s", text)
		}
	}
}

func TestCellgateExampleStoresNoKey(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store := harness.StartSingleStore(t)[0]
	flags := []string{slowExampleRules(t), "--store=" + store.URL()}
	g := harness.StartCellgate(t, append(flags, harness.LongStoreTimeout, "--log-refusals=values")...)
	grpcClient(g).wantVerdicts("+-", "export_key="+exampleKey)
	status, reply := harness.AskGate(http.MethodGet, "http://"+g.HTTP+"/check", "", "X-Forwarded-Uri", "/export", "X-Api-Key", exampleKey)
	if status != http.StatusTooManyRequests {
		t.Errorf("/check does not share the counter of gRPC: %d %s", status, reply)
	}
	g.Logs("export_key=" + exampleKeyHash)
	wantOnlyTheHash(t, store, g)
	harness.WantExplained(t, append(flags, "export_key="+exampleKey), "export_key="+exampleKeyHash+"\n", "1 of 1 used")
}
