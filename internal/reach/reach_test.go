package main

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

const root = "../.."

var loadOnce = sync.OnceValues(func() (graph, error) { return load(root) })

func repository(t *testing.T) graph {
	t.Helper()
	g, err := loadOnce()
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func TestReachedBy(t *testing.T) {
	g := repository(t)
	for name, test := range map[string]struct {
		file        string
		importsOnly bool
		want        string
		spares      string // if empty, all that is not wanted
	}{
		"imports":         {"gcra/gcra.go", false, "gcra engine server limiter/httplimit", "resp"},
		"test imports":    {"internal/respclient/doc.go", false, "server compat_test/protocol", "cmd/cellserver clients/node"},
		"the server":      {"server/run.go", false, "compat_test/protocol internal/faulttest clients/node", "engine topology"},
		"cellgate":        {"cmd/cellgate/internal/gate/doc.go", false, "compat_test/cellgate compat_test/deploy", "server compat_test/protocol"},
		"embedded":        {"server/internal/web/console/api.js", false, "server/internal/web server", "engine"},
		"assembly":        {"internal/prefetch/prefetch_arm64.s", false, "keyspace", "resp"},
		"deleted file":    {"engine/gone.go", false, "engine server", "gcra"},
		"a page":          {"docs/operate/runbooks.md", false, "compat_test/deploy", "compat_test/replication internal/faulttest"},
		"another module":  {"compat_test/clients/go/main.go", false, "compat_test/clients", "server"},
		"Python":          {"clients/python/pyproject.toml", false, "clients/python", "clients/node server"},
		"a test":          {"server/harness_test.go", false, "server", ""},
		"testdata":        {"compat_test/protocol/testdata/differential/acl.txt", false, "compat_test/protocol", ""},
		"read by none":    {"SECURITY.md", false, "", ""},
		"only started":    {"server/run.go", true, "server", "compat_test/protocol"},
		"only read":       {"docs/operate/runbooks.md", true, "", ""},
		"dependencies":    {"go.mod", true, everything, ""},
		"CI":              {".ci/run", false, everything, ""},
		"unknown":         {"server/notes.txt", false, everything, ""},
		"a similar name":  {"docs2/page.md", false, everything, ""},
		"deleted package": {"server/gone/doc.go", false, everything, ""},
	} {
		got, want := g.reachedBy(test.file, test.importsOnly), strings.Fields(test.want)
		for _, folder := range want {
			if !slices.Contains(got, folder) {
				t.Errorf("%s: %s does not reach %s", name, test.file, folder)
			}
		}
		for _, folder := range got {
			if slices.Contains(strings.Fields(test.spares), folder) || test.spares == "" && !slices.Contains(want, folder) {
				t.Errorf("%s: %s reaches %s", name, test.file, folder)
			}
		}
	}
}

// TestRulesAreComplete looks in the tests for relative paths, and for helpers that start or read something.
func TestRulesAreComplete(t *testing.T) {
	g, tree := repository(t), os.DirFS(root)
	relativePath := regexp.MustCompile(`["=](\.\./[\w./-]+)"`)
	helpers := map[string]*regexp.Regexp{
		cellserver + "/main.go":  regexp.MustCompile(`testenv\.Program\(\w+, "?cellserver|harness\.Main\(`),
		cellgate + "/main.go":    regexp.MustCompile(`testenv\.Program\(\w+, "?cellgate|harness\.\w*(Cellgate|Explain)`),
		"docs":                   regexp.MustCompile(`harness\.(DocSection|CodeBlocks)`),
		"deploy/policies.conf":   regexp.MustCompile(`harness\.ShippedPolicy`),
		"deploy/chart/users.acl": regexp.MustCompile(`harness\.ShippedUsers`),
	}
	for folder := range g {
		source := testsIn(t, tree, folder)
		if folder == "internal/reach" || !strings.Contains(source, "testenv.SkipUnlessAll(") {
			continue
		}
		var used []string
		for _, match := range relativePath.FindAllStringSubmatch(source, -1) {
			file := path.Join(folder, match[1])
			if _, err := fs.Stat(tree, file); err == nil {
				used = append(used, file)
			}
		}
		for file, helper := range helpers {
			if helper.MatchString(source) {
				used = append(used, file)
			}
		}
		for _, file := range used {
			if got := g.reachedBy(file, false); !slices.Contains(got, folder) && !slices.Contains(got, everything) {
				t.Errorf("the tests of %s use %s: say so in internal/reach/rules.go", folder, file)
			}
		}
	}
	for folder, r := range rules {
		for _, name := range slices.Concat(r.starts, r.reads) {
			if _, err := fs.Stat(tree, name); err != nil {
				t.Errorf("the rule of %s: %v", folder, err)
			}
		}
	}
}

// testsIn returns the text of all test files in a folder.
func testsIn(t *testing.T, tree fs.FS, folder string) string {
	t.Helper()
	files, err := fs.Glob(tree, folder+"/*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	var source strings.Builder
	for _, file := range files {
		text, err := fs.ReadFile(tree, file)
		if err != nil {
			t.Fatal(err)
		}
		source.Write(text)
	}
	return source.String()
}
