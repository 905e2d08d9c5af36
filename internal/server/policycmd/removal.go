package policycmd

import (
	"fmt"
	"strings"

	"github.com/cellserver/cellserver/internal/server/problem"
)

// A removalError is why an automatic reload has not applied a valid file. It has the result of policy.Removals.
// A typo or a file that is cut off would otherwise hit every caller at once.
type removalError []string

const maxNamedRemovals = 10

const removalRemedy = "If that is a mistake, fix the file before the next restart, which would apply it. " +
	"To apply it now, send CL.POLICY LOAD or SIGHUP to each node."

func (e removalError) Error() string {
	return "the file would remove " + e.names() + ". " + removalRemedy
}

func (e removalError) names() string {
	if more := len(e) - maxNamedRemovals; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(e[:maxNamedRemovals], ", "), more)
	}
	return strings.Join(e, ", ")
}

// Problems returns one if the server keeps its old policies because the file would remove some. Its kind is
// that of an invalid file, so the same alert fires, and a rolling restart waits.
func (s *Service) Problems() []problem.Problem {
	removals, isRemoval := s.lastLoadError().(removalError)
	if !isRemoval {
		return nil
	}
	return []problem.Problem{{
		Kind: "policy_file", Text: "keeps its old policies, because the policy file would remove " + removals.names() + ".",
		Remedy: removalRemedy, Page: "docs/reference/policies.md#removing-a-policy-a-plan-or-a-limit",
	}}
}
