package server

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/server/drift"
)

const withPro, withoutPro = "api month 5/month\napi:pro month 9/month\n", "api month 5/month\n"

// expectDiffering lets time pass for the servers, until each lists those that want has for it.
func expectDiffering(t *testing.T, want map[*Server][]*Server) {
	t.Helper()
	lists := map[*Server][]string{}
	for s, others := range want {
		for _, other := range others {
			lists[s] = append(lists[s], address(other))
		}
		slices.Sort(lists[s])
	}
	eventually(t, "the servers know who differs", func() bool {
		all := true
		for s := range want {
			s.clock.NotBefore(s.clock.Now() + int64(drift.Grace/6))
			s.exchangeProfiles(s.health.Profile())
			all = all && slices.Equal(s.policies.Drift.Differing(), lists[s])
		}
		return all
	})
	for s := range want {
		if got := dial(t, s).run("CL.POLICY LIST"); !strings.HasSuffix(got, fmt.Sprintf(`"differs" %q]`, lists[s])) {
			t.Errorf("%s does not end with %q", got, lists[s])
		}
	}
}

// The replicas have no more rights than the manual gives to nodes.
func TestReplicasCompareDigests(t *testing.T) {
	parallel(t)
	asNode := func(c *Config) { c.MasterUser, c.MasterAuth, c.LogFile = "node", "secret", "log" }
	master := startServer(t, policyFileWith(t, withPro, asNode))
	other := startServer(t, policyFileWith(t, withoutPro, asNode))
	lacking := startServer(t, func(c *Config) { withMetrics(t)(c); asNode(c) })
	c := dial(t, master)
	c.expect("ACL SETUSER node on >secret +psync +replconf +ping", "OK")
	c.expect("ACL SETUSER default resetpass >other", "OK")
	follows(t, other, address(master))
	follows(t, lacking, address(master))
	c.expect("ACL SETUSER default nopass", "OK")

	other.exchangeProfiles(other.health.Profile())
	if kinds, _ := healthOf(other); strings.Contains(kinds, "policies_differ") {
		t.Error("a difference is a problem before it has lasted")
	}

	// A connection that is no replica gets an answer, and does not count.
	c.expect("REPLCONF listening-port 1 capa policies:abc", "policies:"+master.policies.Digest())
	for range 2 {
		c.do("REPLCONF", "capa", `cellserver-profile={"Policies":"abc"}`)
		master.clock.NotBefore(master.clock.Now() + int64(drift.Grace))
	}

	expectDiffering(t, map[*Server][]*Server{master: {other, lacking}, other: {master}, lacking: {master}})
	expectReplies(t, c, "INFO policies => *policy_differing_nodes:2*")
	expectReplies(t, dial(t, lacking), "INFO policies => *policy_differing_nodes:1*")
	if !strings.Contains(get200(t, lacking, "/metrics"), "\ncellserver_policy_differing_nodes 1\n") {
		t.Error("the server without a file lacks the metric")
	}
	if kinds, _ := healthOf(lacking); !strings.Contains(kinds, "policies_differ") {
		t.Errorf("a lasting difference gives the problems %q", kinds)
	}
	get200(t, lacking, "/readyz")

	was := other.policies.Digest()
	replaceFile(t, other.config().PolicyFile, withPro)
	other.Reload()
	expectDiffering(t, map[*Server][]*Server{master: {lacking}, other: nil, lacking: {master}})
	for s, peer := range map[*Server]*Server{master: other, other: master} {
		log, err := os.ReadFile(s.config().Path("log"))
		if err != nil || !fits("*policies differ from those of "+address(peer)+", *"+was+"*no longer differ from those of "+address(peer)+"*", string(log)) {
			t.Errorf("logged %s, %v", log, err)
		}
	}
	sameDigest(t, master, other)

	mustRun(dial(t, lacking), "REPLICAOF NO ONE")
	expectDiffering(t, map[*Server][]*Server{master: nil, lacking: nil})
}

func TestNodesCompareDigests(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		files := []string{withPro, withoutPro, ""}
		nodes := startCluster(t, 2, 1, func(c *Config) {
			if files[0] != "" {
				policyFileWith(t, files[0])(c)
			}
			files = files[1:]
		})
		a, b, lacking := nodes[0], nodes[1], nodes[2]
		expectDiffering(t, map[*Server][]*Server{a: {b, lacking}, b: {a, lacking}, lacking: {a, b}})
		replaceFile(t, b.config().PolicyFile, withPro)
		b.Reload()
		expectDiffering(t, map[*Server][]*Server{a: {lacking}, b: {lacking}, lacking: {a, b}})
	})
}
