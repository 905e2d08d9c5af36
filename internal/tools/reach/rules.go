package main

// A rule has what the tests in a folder depend on without importing it.
type rule struct {
	starts []string // packages that they build into programs
	reads  []string // files and folders that belong to no package; pages in docs are found by their names

	// runs has those of the separateCommands that the tests run.
	runs []string

	// subject, if set, has the only parts of the cellserver program whose changes select these tests.
	// It is for slow tests of something else, which other changes leave to a slice.
	subject []string
}

const (
	cellserver = "cmd/cellserver"
	cellgate   = "cmd/cellgate"
)

// separateCommands are parts of the cellserver program that a server never calls. Starting the program
// does not make a test depend on them.
var separateCommands = []string{replay, accesslog, status, top, usage}

const (
	replay    = cellserver + "/internal/replay"
	accesslog = cellserver + "/internal/accesslog"
	status    = cellserver + "/internal/status"
	top       = cellserver + "/internal/top"
	usage     = cellserver + "/internal/usage"
)

// ofLibraries has what shapes the replies and keys that our libraries rely on.
var ofLibraries = []string{"server/internal/policycmd", "internal/policy", "internal/policykey", "internal/notation", "internal/version"}

// rules has the folders with tests beyond the default level, which always runs whole.
var rules = map[string]rule{
	"bench/compare":             {starts: []string{cellserver, cellgate}, runs: []string{replay}, reads: []string{"bench/README.md"}, subject: []string{cellserver}},
	"internal/suites/faulttest": {starts: []string{cellserver}},
	"internal/suites/upgrade":   {reads: []string{"clients/node", "compat_test/clients"}},
	"server":                    {starts: []string{cellserver}, runs: []string{replay}, reads: []string{"deploy", "cellserver.conf", "clients/testdata"}},

	"server/internal/web/consoletest": {
		starts:  []string{cellserver},
		runs:    []string{usage},
		reads:   []string{"deploy"},
		subject: []string{"server/internal/web", "server/internal/policycmd", "server/internal/info", "internal/describe", usage},
	},

	"clients/node":   {starts: []string{cellserver}, reads: []string{"clients/node", "package.json", "clients/testdata", "deploy/policies.conf"}, subject: ofLibraries},
	"clients/python": {starts: []string{cellserver}, reads: []string{"clients/python", "clients/testdata", "deploy/policies.conf"}, subject: ofLibraries},

	"compat_test/cellgate":    {starts: []string{cellserver, cellgate}, reads: []string{"deploy", "compat_test/clients"}},
	"compat_test/guest":       {starts: []string{cellserver}, reads: []string{"deploy", "cellserver.conf"}},
	"compat_test/kubernetes":  {starts: []string{cellserver, cellgate}, reads: []string{"deploy", "Dockerfile", ".dockerignore", "cellserver.conf"}},
	"compat_test/replay":      {starts: []string{cellserver, cellgate}, runs: []string{replay, accesslog}},
	"compat_test/process":     {starts: []string{cellserver, cellgate}, runs: separateCommands, reads: []string{"deploy", "cellserver.conf"}},
	"compat_test/protocol":    {starts: []string{cellserver}, reads: []string{"compat_test/CLAIMS.md"}},
	"compat_test/replication": {starts: []string{cellserver}, reads: []string{"compat_test/clients"}},
	"compat_test/clients": {
		starts: []string{cellserver, cellgate},
		reads:  []string{"deploy", "compat_test/CLAIMS.md", "compat_test/clients", "clients/node", "clients/python/src"},
		subject: []string{
			"resp", "command", "script", "server/internal/cmdinfo", "server/internal/clustercmd", "server/internal/relay",
			"server/standalone.go", "server/standaloneconn.go", "server/cmd_connection.go", "server/cmd_client.go", "server/redirect.go",
			"server/databases.go", "server/refusals.go", "server/internal/refusals", "topology/versions.go",
		},
	},
	"compat_test/library": {
		starts: []string{cellserver, "limiter/httplimit", "limiter/grpclimit", "limiter/promlimit", "limiter/limitertest"},
		reads:  []string{"deploy", "clients/testdata", "clients/node", "clients/python"},
	},
	"compat_test/deploy": {
		starts: []string{cellserver, cellgate, "limiter/httplimit"},
		runs:   separateCommands,
		reads: []string{
			"deploy", "clients/node", "clients/python", "README.md", "docs/sample.log", "LICENSE", "Makefile",
			"Dockerfile", "cellserver.conf", ".ci/dist", ".gitignore", ".dockerignore",
		},
		subject: []string{
			cellserver, "acl", "config", "cluster", "topology", "server/health.go", "server/maxmemory.go", "server/memorylimit.go",
			"internal/cgroup", "internal/lifecycle", "internal/restore", "internal/version",
			"server/internal/metrics", "server/internal/nodelist", "server/internal/passwords", "server/internal/peer", "server/internal/process",
			"server/internal/preflight",
		},
	},
}

// checkedAlways are the files that only the linters and the default level look at, but for the pages
// that tests name.
var checkedAlways = []string{
	"docs", "ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md", "clients/README.md",
	"staticcheck.conf", "bench/clients", ".github", ".ci/apidiff", ".ci/laptop", ".ci/publish", ".ci/release", ".ci/stress",
}
