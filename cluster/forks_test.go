package cluster

import (
	"testing"

	"github.com/cellserver/cellserver/internal/replication/revision"
)

func TestLossOf(t *testing.T) {
	at := revision.Parse
	forks := Forks{}.With(Fork{From: at("1:5:100"), Term: 8})
	for term := range uint64(3 * maxForks) { // handovers do not displace a recovery
		forks = forks.With(Fork{From: revision.Revision{Lineage: 1, Term: 8 + term, Offset: 50}, Term: 9 + term, IsRoutine: true})
	}
	for own, want := range map[string]Loss{
		"": LosesNothing, "1:4:999": LosesNothing, "1:5:100": LosesNothing, "1:5:101": LosesHistory, "1:7:0": LosesHistory,
		"1:5:9+1": LosesHistory, "2:5:101": LosesNothing, "1:199:50": LosesNothing, "1:199:51": LosesTail,
		"1:200:7": LosesNothing, "1:200:8": LosesHistory,
	} {
		if got := forks.LossOf(&Report{Revision: at(own)}, &Report{Revision: at("1:200:7")}); got != want || len(forks) != maxForks {
			t.Errorf("%q: %d, want %d", own, got, want)
		}
	}
}
