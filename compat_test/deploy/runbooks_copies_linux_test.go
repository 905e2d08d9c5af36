package deploy_test

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testenv"
)

// statusAt returns what cellserver status prints, once that has a text.
func (f *fleet) statusAt(n *managedNode, text string) (out string) {
	f.t.Helper()
	harness.WaitFor(f.t, "status says "+text, func() bool {
		out = f.run(`cellserver status --url "redis://$NODE" || true`, "NODE="+n.Address)
		return strings.Contains(out, text)
	})
	f.t.Log(out)
	return out
}

// crashWithStaleReplica kills the three pods of a chart, of which one has missed the last calls.
func crashWithStaleReplica(t *testing.T) (r *release, master, complete, stale *managedNode) {
	r = renderChart(t).install()
	masters, replicas := r.awaitRoles(1, 2)
	r.spend()
	r.awaitVoters(3)
	for _, n := range replicas {
		harness.WaitFor(t, "the replica has saved its role", func() bool {
			return strings.Count(harness.ReadText(t, n.dir+"/nodes.conf"), `"Master": "`+masters[0].id()) == 2
		})
	}
	r.lose(replicas[0])
	r.spend()
	r.lose(replicas[1], masters[0])
	return r, masters[0], replicas[1], replicas[0]
}

var advisedCommand = regexp.MustCompile(`redis-cli .*`)

func TestRunbookNoReplicaTakesOver(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	r, master, complete, stale := crashWithStaleReplica(t)
	r.loseVolume(master)
	for _, pod := range r.pods {
		pod.start()
	}
	command := advisedCommand.FindString(r.statusAt(stale, fmt.Sprint(complete.port, " CLUSTER FAILOVER FORCE")))
	stale.Logs(command)
	r.wantOutput("OK", command)
	r.awaitRoles(1, 2)
	r.wantExact()
}

func TestRunbookKeysSetAside(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	r, master, complete, stale := crashWithStaleReplica(t)
	stale.start()
	r.wantOutput("OK", advisedCommand.FindString(r.statusAt(stale, "TAKEOVER")))
	r.start(master, complete)
	r.statusAt(stale, "#keys-that-were-set-aside")

	steps, port := runbook(t, "Keys that were set aside", 2), testenv.FreePort(t)
	words := strings.Fields(strings.NewReplacer(`"$DIR"`, complete.dir, "7379", fmt.Sprint(port), `""`, "").Replace(steps[0]))
	viewer := harness.LaunchCommand(t, testenv.Command(harness.Binary(t, false), words[1:]...), port)
	if got := harness.Throttle(t, harness.GoRedis(t, viewer, nil), fleetKey(0), fleetLimit-1, 1, 3600, 0); got[2] != fleetLimit-2 {
		t.Errorf("the file has %v", got)
	}
	viewer.Stop(syscall.SIGTERM)
	r.wantOutput("restored ", steps[1], "NODE="+stale.Address, "DIR="+complete.dir)
	r.wantExact()
}
