package deploy_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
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

// awaitSavedRoles waits until a node's nodes.conf has both replicas of a master.
func awaitSavedRoles(n, master *managedNode) {
	t := n.fleet.t
	harness.WaitFor(t, "the node has saved the roles", func() bool {
		return strings.Count(harness.ReadText(t, n.dir+"/nodes.conf"), `"Master": "`+master.id()) == 2
	})
}

// awaitSavedCopies waits until the files of both replicas have a master's calls. A replica saves its first
// copy in the background, and restarts empty if it is killed before that is done.
func awaitSavedCopies(master *managedNode) {
	harness.WaitFor(master.fleet.t, "the replicas' files have the calls", func() bool {
		return strings.HasSuffix(master.do("WAITAOF", 0, 2, 1000), " 2]")
	})
}

// crashWithStaleReplica kills the three pods of a chart, of which one has missed the last calls.
func crashWithStaleReplica(t *testing.T) (r *release, master, complete, stale *managedNode) {
	r = renderChart(t).install()
	masters, replicas := r.awaitRoles(1, 2)
	r.spend()
	r.awaitVoters(3)
	for _, n := range replicas {
		awaitSavedRoles(n, masters[0])
	}
	awaitSavedCopies(masters[0])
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
	folder := t.TempDir() + "/copy"
	copying, viewing, _ := strings.Cut(strings.TrimSpace(steps[0]), "\n")
	r.wantOutput("", copying, "DIR="+complete.dir, "COPY="+folder)
	words := strings.Fields(strings.NewReplacer(`"$COPY"`, folder, "7379", fmt.Sprint(port), `""`, "").Replace(viewing))
	viewer := harness.LaunchCommand(t, testenv.Command(harness.Binary(t, false), words[1:]...), port)
	if got := harness.Throttle(t, harness.GoRedis(t, viewer, nil), fleetKey(0), fleetLimit-1, 1, 3600, 0); got[2] != fleetLimit-2 {
		t.Errorf("the file has %v", got)
	}
	viewer.Stop(syscall.SIGTERM)
	r.wantOutput("restored ", steps[1], "NODE="+stale.Address, "DIR="+complete.dir)
	r.wantExact()
}

// TestRunbookTwoLostDisks loses each pair of the chart's three disks. Empty pods come back at their addresses.
func TestRunbookTwoLostDisks(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for kept := range 3 {
		for _, how := range []string{"runs on", "has restarted"} {
			t.Run(fmt.Sprint("pod ", kept, " ", how), func(t *testing.T) {
				t.Parallel()
				r := renderChart(t).install()
				masters, _ := r.awaitRoles(1, 2)
				r.spend()
				r.awaitVoters(3)
				survivor, lost := r.pods[kept], slices.Delete(slices.Clone(r.pods), kept, kept+1)
				awaitSavedRoles(survivor, masters[0])
				awaitSavedCopies(masters[0])
				r.lose(lost...)
				if how == "has restarted" {
					survivor.Kill()
					survivor.start()
				}
				for _, pod := range lost {
					r.loseVolume(pod)
					pod.start()
				}
				command := advisedCommand.FindString(r.statusAt(survivor, "TAKEOVER"))
				survivor.Logs(command)
				for _, pod := range lost {
					pod.Logs("run cellserver status at the others")
					if out := r.statusAt(pod, "ask each of them"); pod.HasLogged("TAKEOVER") || strings.Contains(out, "TAKEOVER") {
						t.Errorf("the empty node %s advises a recovery", pod.Address)
					}
				}
				r.wantOutput("OK", command)
				r.awaitRoles(1, 2)
				r.wantExact()
			})
		}
	}
}
