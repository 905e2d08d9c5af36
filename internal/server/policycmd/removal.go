package policycmd

import (
	"fmt"
	"strings"

	"github.com/cellserver/cellserver/internal/server/problem"
)

// A removalError is why a reload has not applied a valid file. It has the result of policy.Removals.
// A typo or a file that is cut off would otherwise hit every caller at once.
type removalError []string

const maxNamedRemovals = 10

const removalRemedy = "If that is a mistake, fix the file. If you mean it, send CL.POLICY LOAD to each node."

func (e removalError) Error() string {
	return "the file would remove " + e.names() + ". " + removalRemedy
}

func (e removalError) names() string {
	if more := len(e) - maxNamedRemovals; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(e[:maxNamedRemovals], ", "), more)
	}
	return strings.Join(e, ", ")
}

// Problems returns one if the server keeps its old policies because the file would remove some. Its kind is that of an
// invalid file, so the same alert fires. A rolling restart waits only if it would lose the policies in force.
func (s *Service) Problems() []problem.Problem {
	removals, isRemoval := s.LoadError().(removalError)
	if !isRemoval {
		return nil
	}
	isKept := s.IsKept()
	text := "keeps its old policies, because the policy file would remove " + removals.names() + "."
	if !isKept {
		text += " It has not saved them, so a restart may apply the file."
	}
	return []problem.Problem{{
		Kind: "policy_file", Text: text, AllowsRestart: isKept,
		Remedy: removalRemedy, Page: "docs/reference/policies.md#removing-a-policy-a-plan-or-a-limit",
	}}
}
