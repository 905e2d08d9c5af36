package version

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// copyOfRepository commits the files that name the version, with an empty table of releases. Stand-ins
// for gh, docker and .ci/dist print their arguments.
const copyOfRepository = `
here=$PWD
(cd "$0" && cp -r --no-preserve=mode --parents -t "$here" .ci *.md docs deploy internal/{version,testutil/oldrelease} \
	package.json clients/node/package*.json clients/python/src/cellserver/__init__.py)
chmod +x .ci/*
sed -i -E '/^\| [0-9.]+ \|/d' CONTRIBUTING.md
sed -i 's|^Not released yet\.|& See [this](docs/a.md#b), [that](#c) and [more](https://example.com/d).|' CHANGELOG.md
echo 'mkdir "$1" && touch "$1/archive.tar.gz"' >.ci/dist
docker() { echo "docker $*"; [[ -z ${BROKEN:-} ]]; }
gh() {
	case $2 in
		list) echo "${IS_DRAFT:-}" ;;
		view) echo https://example.com/repo ;;
		create) echo "gh $*"; cat "${@: -1}" ;;
		*) echo "gh $*" ;;
	esac
}
export -f docker gh
commit() { git add . && git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m test; }
write_notes() { sed -i 's/^Not released yet\.$/& It is faster./' CHANGELOG.md; }
release() { .ci/release next "$1" && write_notes && commit && .ci/release tags; }
git init -q
commit
first=$(git rev-parse --short=8 HEAD)
`

// TestReleaseScripts runs .ci/release and .ci/publish. NOW stands for the current version.
func TestReleaseScripts(t *testing.T) {
	testenv.DefaultCases(t, "next", "publish")
	realredis.Tool(t, "git")
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	const publish = " .ci/publish vNOW example.com/Owner"
	for name, test := range map[string]struct {
		script      string
		says, lacks []string
	}{
		"next": {
			`.ci/release next 90.0.0; git grep -hF 90.0.0; git diff --numstat; git grep -h $first | sed s/$first/FIRST/
			git grep -E 'cell(server|gate)[:-]NOW' docs deploy || echo none left`,
			[]string{
				`Number = "90.0.0"`, `__version__ = "90.0.0"`, "\nversion: 90.0.0\nappVersion: 90.0.0", "## 90.0.0", "cellserver-90.0.0.tgz",
				"1\t1\tpackage.json", "1\t1\tclients/node/package.json", "2\t2\tclients/node/package-lock.json", "none left",
				"Commit FIRST.", "| NOW | FIRST |", `Last = "FIRST"`,
			}, nil,
		},
		"not a version":    {`! .ci/release next v90.0; git status`, []string{"not a version", "nothing to commit"}, nil},
		"the same version": {`! .ci/release next NOW; git status`, []string{"must be higher", "nothing to commit"}, nil},
		"a lower version":  {`! .ci/release next 0.1.0; git status`, []string{"must be higher", "nothing to commit"}, nil},
		"next twice":       {`.ci/release next 90.0.0; ! .ci/release next 91.0.0`, []string{"commit or undo"}, nil},
		"an empty entry": {
			`.ci/release next 90.0.0; commit; ! .ci/release next 91.0.0; git status`,
			[]string{"says nothing about 90.0.0", "nothing to commit"}, nil,
		},
		"notes after the commit": {
			`.ci/release next 90.0.0; commit; write_notes; commit; ! .ci/release next 91.0.0 HEAD~`, []string{"says nothing about 90.0.0"}, nil,
		},
		"a released commit": {
			`release 90.0.0; ! .ci/release next 91.0.0 $first`, []string{"do not say 90.0.0"}, nil,
		},
		"tags": {
			`release 90.0.0; release 100.0.0; .ci/release tags; echo "first is $(git tag --points-at $first)"`,
			[]string{"first is vNOW", "tagged v90.0.0", "all releases have their tags"}, nil,
		},
		"a wrong tag": {`git tag v90.0.0; release 90.0.0; ! release 91.0.0`, []string{"but the table"}, []string{"tagged v90"}},
		"publish": {
			"release 90.0.0;" + publish,
			[]string{
				"linux/amd64,linux/arm64 --tag example.com/owner/cellserver:NOW --tag example.com/owner/cellserver:latest --label",
				"cellgate:NOW --tag example.com/owner/cellgate:latest --target cellgate", "/archive.tar.gz", "--draft=false --latest=true",
				"(https://example.com/repo/blob/vNOW/docs/a.md#b)", "/vNOW/CHANGELOG.md#c)", "(https://example.com/d)",
			},
			[]string{"Not released", "\n## "},
		},
		"an earlier release": {"release 90.0.0; release 91.0.0;" + publish, []string{"--latest=false"}, []string{":latest"}},
		"a failed build":     {"release 90.0.0; ! BROKEN=1" + publish, []string{"docker buildx"}, []string{"gh release"}},
		"a draft":            {"release 90.0.0; IS_DRAFT=true" + publish, []string{"gh release upload"}, []string{"gh release create"}},
		"published":          {"release 90.0.0; ! IS_DRAFT=false" + publish, []string{"published already"}, []string{"docker"}},
		"another version":    {"git tag v90.0.0; ! .ci/publish v90.0.0 example.com/o", []string{"do not say 90.0.0"}, []string{"docker"}},
	} {
		testenv.Run(t, name, func(t *testing.T) {
			expand := strings.NewReplacer("NOW", Number).Replace
			shell := testenv.Command(realredis.Tool(t, "bash"), "-euo", "pipefail", "-c", copyOfRepository+expand(test.script), root)
			shell.Dir, shell.Env = t.TempDir(), append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull, "LC_ALL=C")
			output, err := shell.CombinedOutput()
			t.Logf("%s", output)
			if err != nil {
				t.Fatal(err)
			}
			for _, text := range test.says {
				if !strings.Contains(string(output), expand(text)) {
					t.Errorf("the output lacks %q", text)
				}
			}
			for _, text := range test.lacks {
				if strings.Contains(string(output), text) {
					t.Errorf("the output has %q", text)
				}
			}
		})
	}
}
