package status

import (
	"strings"

	"github.com/cellserver/cellserver/cluster"
)

import shared "github.com/cellserver/cellserver/internal/server/problem"

// This file understands a node of 1.0.0, which tells only in sentences what later nodes also tell in fields.
// It is the only code of this package that reads a server's English. Delete it when 1.0.0 is no longer supported.

// impassesByText stands in for the fields impasse0 and so on. Each line of an outage has the cause in its
// first sentence, and may end with a command.
func impassesByText(outages []string) (found []cluster.Impasse) {
	for _, line := range outages {
		advice, command, hasCommand := strings.Cut(line, " run: ")
		if hasCommand {
			advice += " run:"
		}
		if hasCommand || strings.Contains(line, "Start all its replicas") {
			cause, remedy, _ := strings.Cut(advice, ". ")
			found = append(found, cluster.Impasse{Cause: cause, Remedy: remedy, Command: command})
		}
	}
	return found
}

// linkCauseByText stands in for the field master_link_cause.
func linkCauseByText(linkError string) string {
	switch {
	case strings.Contains(linkError, "refuses the password"):
		return shared.LinkPassword
	case strings.Contains(linkError, "the master answers"):
		return shared.LinkAnswer
	}
	return shared.LinkOther
}

// allowsRestartByText stands in for a problem's AllowsRestart.
func allowsRestartByText(text string) bool { return text == shared.OnlyTwoNodes }
