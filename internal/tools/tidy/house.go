package tidy

import (
	"path"
	"slices"
	"strings"
)

// house is the policy that a tree is checked against. The test of each rule has its own small one.
type house struct {
	module string
	// pure packages do no I/O, start no goroutines and take no locks. They read no clock either.
	pure folders
	// clockless packages take the time and their randomness as arguments.
	clockless folders
	// server is what the packages of callers must not link.
	server, callers folders
	// testSupport is for tests and benchmarks only, and so is each package with a name that ends in "test".
	testSupport folders
	// large gives the reason for each file, or path.Match pattern of files, that need not be small text.
	large map[string]string
}

// cellserver is the policy of this repository.
var cellserver = house{
	module: "github.com/cellserver/cellserver",
	pure: folders{
		"gcra", "resp", "expiry", "keyspace", "cluster", "internal/engine", "internal/command", "internal/rule/limitstate",
		"internal/rule/keyrule", "internal/replication/revision", "internal/script/scriptlog", "internal/shard/staging",
		"internal/server/lifecycle", "internal/server/observe",
	},
	clockless: folders{
		"persistence", "internal/acl", "internal/config", "internal/eviction", "internal/replication", "internal/rule",
		"internal/script", "internal/sys",
	},
	server:      folders{"internal/server"},
	callers:     folders{"limiter", "cmd/cellgate"},
	testSupport: folders{"bench", "compat_test", "internal/testutil", "internal/tools"},
	large: map[string]string{
		"gcra/testdata/*.gz": "the calls recorded from redis-cell, 21,392 of them",
		"docs/console.png":   "the picture in docs/operate/console.md, by make screenshot",

		"compat_test/upgrade/testdata/*/*/dump.rdb":        "snapshots written by releases",
		"compat_test/upgrade/testdata/*/*/appendonlydir/*": "append-only files written by releases",
		"compat_test/upgrade/testdata/*/*/*.raft/log.db":   "raft logs written by releases",
	},
}

// folders is a set of packages. Each folder stands for itself and for all folders below it.
type folders []string

func (f folders) has(folder string) bool {
	return slices.ContainsFunc(f, func(root string) bool { return isBelow(folder, root) })
}

// isBelow reports whether a path is the root or continues it.
func isBelow(name, root string) bool {
	return name == root || strings.HasPrefix(name, root+"/")
}

func (h house) isTestSupport(folder string) bool {
	return h.testSupport.has(folder) || strings.HasSuffix(path.Base(folder), "test")
}
