package status

import (
	"encoding/json"
	"maps"
	"slices"
	"testing"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
	"github.com/cellserver/cellserver/internal/replication"
	shared "github.com/cellserver/cellserver/internal/server/problem"
)

// The texts in this file are those of 1.0.0. Its own status reads them as bytext.go does, so today's servers must keep them.

func TestOutagesInFieldsAndInText(t *testing.T) {
	const cause, start = "9 slots have no master, because a:1 is down and no replica may take over: b:1 is behind", "Start the nodes that are down, if you can. "
	const copies, command = "a:1 does not answer; b:1 has no keys", "redis-cli -h b -p 1 CLUSTER FAILOVER FORCE"
	const goOn = ". To continue from the running node with the newest data, and lose the changes that it lacks, run:"
	for line, impasse := range map[string]cluster.Impasse{
		cause + ". " + start + copies + goOn + " " + command:   {Cause: cause, Remedy: start + copies + goOn, Command: command},
		"a:1 has restarted. Start all its replicas. " + copies: {Cause: "a:1 has restarted", Remedy: "Start all its replicas. " + copies},
	} {
		if impasse.String() != line {
			t.Errorf("the line is %q, want %q", impasse, line)
		}
		encoded, _ := json.Marshal(impasse)
		want := []problem{{Kind: "no_master", Text: impasse.Cause + ".", Remedy: impasse.Remedy, Command: impasse.Command}}
		if impasse.Command == "" {
			want[0].Remedy += "."
		}
		for _, info := range []remote.Info{
			{"outage0": "7 slots have no master, because no node owns them. Give them to a master", "outage1": line},
			{"outage0": "a reworded line", "impasse0": string(encoded)},
		} {
			g := threeNodes(t, [3]string{})
			maps.Copy(g[1].info, info)
			got := g.outages()
			for i := range got {
				got[i].Page = ""
			}
			if !slices.Equal(got, want) {
				t.Errorf("%v gives %+v, want %+v", info, got, want)
			}
		}
	}
}

func TestLinkCauseByText(t *testing.T) {
	for text, want := range map[string]string{
		replication.ErrPassword.Error() + ": ERR AUTH called without any password": shared.LinkPassword,
		replication.ErrAnswer.Error() + ` PING with "-MISCONF"`:                    shared.LinkAnswer,
		"dial tcp: connection refused":                                             shared.LinkOther,
	} {
		if got := linkCauseByText(text); got != want {
			t.Errorf("%q has the cause %q, want %q", text, got, want)
		}
	}
}
