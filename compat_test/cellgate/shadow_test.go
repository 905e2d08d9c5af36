package cellgate_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestCellgateShadowChangesNoRealUsage(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store, enforcing, flags := startPolicyGate(t)
	shadow := harness.StartCellgate(t, append(flags, "--shadow", harness.LongStoreTimeout)...)
	for _, descriptor := range []string{"login=alice", "own=alice", "user=alice"} {
		grpcClient(shadow).wantVerdicts("++++", descriptor)
	}
	status, reply := harness.AskGate(http.MethodPost, "http://"+shadow.HTTP+"/charge", "", "X-Spender", "alice", "X-Cellgate-Cost", "5000")
	if status != http.StatusNoContent {
		t.Fatalf("/charge: %d %s", status, reply)
	}

	for descriptor, want := range map[string]string{"login=alice": "+", "own=alice": "+-", "user=alice": "++-", "tokens=alice": "+"} {
		grpcClient(enforcing).wantVerdicts(want, descriptor)
	}
	if usage := store.Do(t, "CL.USAGE", "shadow:alice", "tokens"); !strings.Contains(usage, "used:5000") {
		t.Errorf("the charge is not under the shadow name: %s", usage)
	}
	explained, _ := harness.Explain(t, []string{"SHADOW_MODE=true"}, append(flags, "login=alice")...)
	if !strings.Contains(explained, "identity shadow:alice") || !strings.Contains(explained, "a ban would refuse it") {
		t.Errorf("explain does not show the ban of the shadow name:\n%s", explained)
	}
}
