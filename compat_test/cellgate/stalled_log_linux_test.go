package cellgate_test

import (
	"fmt"
	"os"
	"syscall"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestCellgateIgnoresStalledLog(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	path := harness.WriteGateRules(t, failureModeRules)
	noStore := "redis://" + testenv.Address(testenv.FreePort(t))
	port := testenv.FreePort(t)
	g := &harness.Gate{T: t, GRPC: testenv.Address(port), Command: testenv.Command(harness.CellgateBinary(t), "--rules", path, "--store", noStore)}
	g.Command.Env = []string{fmt.Sprint("GRPC_PORT=", port), fmt.Sprint("PORT=", testenv.FreePort(t)), fmt.Sprint("DEBUG_PORT=", testenv.FreePort(t))}
	g.Ended = harness.StartWithFullPipe(t, g.Command)
	harness.WaitFor(t, "cellgate listens", func() bool { return acceptsGRPC(g) })
	client := grpcClient(g)
	client.wantFailureModes()

	if err := os.Rename(harness.WriteGateRules(t, yearlyRules(7, "user")), path); err != nil {
		t.Fatal(err)
	}
	harness.WaitFor(t, "the new rules apply", func() bool { return client.limitOf("user=probe") == 7 })
	g.Signal(syscall.SIGTERM)
	if code := g.ExitCode(); code != 0 {
		t.Errorf("exit code %d, want 0", code)
	}
}

func TestCellgateFailsDespiteStalledLog(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	g := &harness.Gate{T: t, Command: testenv.Command(harness.CellgateBinary(t), "--rules", harness.WriteGateRules(t, "domain: ["))}
	g.Ended = harness.StartWithFullPipe(t, g.Command)
	if code := g.ExitCode(); code != 1 {
		t.Errorf("exit code %d, want 1", code)
	}
}
