package status

import (
	"fmt"
	"slices"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
	shared "github.com/cellserver/cellserver/internal/server/problem"
)

// checkQuorum goes by the answers of the URL's Sentinels to CKQUORUM. One that has a quorum is enough,
// since the others may only be cut off from it.
func checkQuorum(answers []error) (problems []problem, notes []string) {
	if len(answers) == 0 || slices.Contains(answers, nil) {
		return nil, nil
	}
	for _, err := range answers {
		if remote.Code(err) == "NOQUORUM" {
			return []problem{{Kind: "no_failover", Text: shared.WithCause("The Sentinels are too few to agree on a failover", err.Error()),
				Remedy: "Start the missing Sentinels, and check that they reach the master and each other.",
				Page:   "docs/operate/replication.md#failover-with-sentinel"}}, nil
		}
	}
	return nil, []string{fmt.Sprintf("No Sentinel says whether it has a quorum: %v.", answers[0])}
}
