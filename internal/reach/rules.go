package main

// A rule has what the tests in a folder depend on without importing it.
type rule struct {
	starts []string // packages that they build into programs
	reads  []string // files and folders that belong to no package
}

const (
	cellserver = "cmd/cellserver"
	cellgate   = "cmd/cellgate"
)

// rules has the folders with tests beyond the default level, which always runs whole.
var rules = map[string]rule{
	"bench/compare":      {starts: []string{cellserver, cellgate}, reads: []string{"docs/performance.md", "bench/README.md"}},
	"internal/faulttest": {starts: []string{cellserver}},
	"internal/upgrade":   {reads: []string{"clients/node", "compat_test/clients"}},
	"server":             {starts: []string{cellserver}, reads: []string{"docs", "deploy", "cellserver.conf", "clients/testdata"}},

	"server/internal/web/consoletest": {reads: []string{"docs", "deploy"}},

	"clients/node":   {starts: []string{cellserver}, reads: []string{"clients/node", "clients/testdata", "docs", "deploy/policies.conf"}},
	"clients/python": {starts: []string{cellserver}, reads: []string{"clients/python", "clients/testdata", "docs", "deploy/policies.conf"}},

	"compat_test/cellgate":    {starts: []string{cellserver, cellgate}, reads: []string{"docs", "deploy", "compat_test/clients"}},
	"compat_test/process":     {starts: []string{cellserver, cellgate}, reads: []string{"docs", "deploy", "cellserver.conf"}},
	"compat_test/protocol":    {starts: []string{cellserver}, reads: []string{"compat_test/CLAIMS.md"}},
	"compat_test/replication": {starts: []string{cellserver}, reads: []string{"compat_test/clients"}},
	"compat_test/clients": {
		starts: []string{cellserver, cellgate},
		reads:  []string{"docs", "deploy", "compat_test/CLAIMS.md", "compat_test/clients", "clients/node", "clients/python/src"},
	},
	"compat_test/library": {
		starts: []string{cellserver, "limiter/httplimit", "limiter/grpclimit", "limiter/promlimit"},
		reads:  []string{"docs", "deploy", "clients/testdata", "clients/node", "clients/python"},
	},
	"compat_test/deploy": {
		starts: []string{cellserver, cellgate, "limiter/httplimit"},
		reads: []string{
			"docs", "deploy", "clients/node", "clients/python", "README.md", "CHANGELOG.md", "LICENSE", "Makefile",
			"Dockerfile", "cellserver.conf", ".ci/dist", ".gitignore", ".dockerignore",
		},
	},
}

// checkedAlways are the files that only the linters and the default level look at.
var checkedAlways = []string{"ARCHITECTURE.md", "CONTRIBUTING.md", "SECURITY.md", "staticcheck.conf", "bench/clients", "clients/README.md"}
