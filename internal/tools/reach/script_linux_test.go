package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/realredis"
	"github.com/cellserver/cellserver/internal/testenv"
)

// smallRepository commits this command and three packages, of which b imports a. That commit has
// passed a landing. All of stage race is in slice 6.
const smallRepository = `
mkdir -p a b c internal/tools/reach
cp "$0"/internal/tools/reach/{main,graph,pages,rules}.go internal/tools/reach
grep -E '^(module|go) ' "$0/go.mod" >go.mod
for name in a b c; do echo "package $name" >$name/doc.go; done
echo 'import _ "` + module + `a"' >>b/doc.go
commit() { git add . && git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m test; }
git init -q
commit
asked_for= stage=race CELLSERVER_BASE=
source "$0/.ci/changes.sh"
begin() { XDG_CACHE_HOME=$PWD/.git begin_landing; }
land() { begin >/dev/null; record_landing; }
land
change() { echo >>$1/doc.go; commit; }
`

func runInSmallRepository(t *testing.T, script string) ([]byte, error) {
	realredis.Tool(t, "git")
	absolute, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	shell := testenv.Command(realredis.Tool(t, "bash"), "-euo", "pipefail", "-c", smallRepository+script, absolute)
	shell.Dir, shell.Env = t.TempDir(), append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull)
	return shell.CombinedOutput()
}

// TestSelection runs the shell functions of .ci/run, from a change in git to the selected packages.
func TestSelection(t *testing.T) {
	testenv.SkipUnlessAll(t)
	for name, test := range map[string]struct{ change, says, selects string }{
		"nothing":      {"", "anyway): ./a ./b ./c", "none"},
		"committed":    {"echo >>a/doc.go; commit", "runs ./b because a/doc.go has changed", "./a ./b"},
		"edited":       {"echo >>b/doc.go", "anyway): ./a ./c", "./b"},
		"unknown":      {"touch new.txt", "runs whole because new.txt has changed", "./a ./b ./c"},
		"asked for":    {"asked_for=race", "", "./a ./b ./c"},
		"a base":       {"echo >>a/doc.go; commit; echo >>c/doc.go; commit; CELLSERVER_BASE=HEAD~", "", "./c"},
		"a wrong base": {"CELLSERVER_BASE=missing", "missing", ""},
		"broken code":  {"echo broken >a/doc.go", "go list", ""},

		"none has passed":          {`rm -r "$landings"`, "every file counts", "./a ./b ./c"},
		"a pass":                   {"change a; land; change c", "slice: 4", "./c"},
		"a failure":                {"change b; begin >/dev/null; change c", "slice: 3", "./b ./c"},
		"a pass with edits":        {"change b; echo >>c/doc.go; land; git checkout -q c", "", "./b"},
		"edits during a pass":      {"change b; begin; change c; record_landing", "", "./b ./c"},
		"a pass from a given base": {"change b; CELLSERVER_BASE=HEAD land", "", "./b"},
		"another branch":           {"change b; land; git reset -q --hard HEAD~; change c", "", "./c"},
		"a page":                   {"touch SECURITY.md", "slice: none", "none"},
		"after a page":             {"touch SECURITY.md; commit; land; change c", "slice: 3", "./c"},
		"its slice":                {"for _ in 3 4 5; do change c; land; done; change c", "runs ./a in slice 6", "./a ./b ./c"},
		"a whole round":            {"for _ in $(seq 3 $slices); do change c; land; done; change c", "slice: 1\n", "./c"},
	} {
		t.Run(name, func(t *testing.T) {
			output, err := runInSmallRepository(t, test.change+`
				begin
				if select_reached subject ./a ./b ./c; then echo "selected: ${selected[*]}"; else echo "selected: none"; fi`)
			said, selected, _ := strings.Cut(strings.TrimSpace(string(output)), "selected: ")
			if selected != test.selects || !strings.Contains(said, test.says) || (err != nil) != (test.selects == "") {
				t.Errorf("want %q and the selection %q, got %v:\n%s", test.says, test.selects, err, output)
			}
		})
	}
}

// TestRotation counts in how many of the slices something runs.
func TestRotation(t *testing.T) {
	const setUp = `for name in one two three; do echo "func Test_$name() {}" >a/${name}_more_test.go; done
		commit; land; begin >/dev/null
		count() { for slice in $(seq $slices); do "$@"; done | sort | uniq -c | xargs; }
		starts() { is_too_late "$1" >/dev/null || echo "$1"; }
	`
	for script, want := range map[string]string{
		"count some_tests a":                              "2 Test_one 2 Test_three 2 Test_two",
		"touch a/two.go; count some_tests a":              "2 Test_one 2 Test_three 8 Test_two",
		"echo >>a/one_more_test.go; count some_tests a":   "8 Test_one 2 Test_three 2 Test_two",
		"count starts peers":                              "8 peers",
		"SECONDS=3000; count starts peers":                "1 peers",
		"SECONDS=3000; count starts new":                  "1 new",
		"SECONDS=3000 asked_for=full; count starts peers": "8 peers",
	} {
		if output, err := runInSmallRepository(t, setUp+script); err != nil || string(output) != want+"\n" {
			t.Errorf("%s: got %q (%v), want %q", script, output, err, want)
		}
	}
}
