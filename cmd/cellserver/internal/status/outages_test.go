package status

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/cellserver/cellserver/cluster"
)

func TestImpasses(t *testing.T) {
	const page = "docs/operate/runbooks.md#no-replica-takes-over"
	for impasse, want := range map[cluster.Impasse]problem{
		{Cause: "a:1 is down", Remedy: "Start it, or run:", Command: "redis-cli"}: {Text: "a:1 is down.", Remedy: "Start it, or run:", Command: "redis-cli"},
		{Cause: "a:1 has restarted", Remedy: "Start all its replicas"}:            {Text: "a:1 has restarted.", Remedy: "Start all its replicas."},
	} {
		encoded, _ := json.Marshal(impasse)
		g := threeNodes(t, [3]string{})
		g[1].info["outage0"], g[1].info["impasse0"] = impasse.String(), string(encoded)
		want.Kind, want.Page = "no_master", page
		if got := g.outages(); !slices.Equal(got, []problem{want}) {
			t.Errorf("%s gives %+v, want %+v", encoded, got, want)
		}
	}
}
