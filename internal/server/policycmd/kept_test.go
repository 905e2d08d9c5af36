package policycmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/shard"
)

// A node is a server with a policy file, a copy in memory, and a clock of whole seconds.
type node struct {
	*Service
	t       *testing.T
	file    string
	kept    string
	seconds int64
}

func newNode(t *testing.T, content string) *node {
	n := &node{t: t, file: filepath.Join(t.TempDir(), "policies.conf")}
	n.write(content)
	return n
}

func (n *node) write(content string) {
	if err := os.WriteFile(n.file, []byte(content), 0o600); err != nil {
		n.t.Fatal(err)
	}
}

// start sets the clock right only before Begin, as the data on disk does.
func (n *node) start(seconds int64, ofBackup string) {
	n.t.Helper()
	kept, _ := policy.ParseStored("copy", n.kept) // nil at the first start
	log, _ := unittest.Log(n.t)
	n.seconds = 0
	var err error
	if n.Service, err = Resume(kept, n.file, shard.New(1).ForPolicies(), log, func() int64 { return n.seconds * 1e9 }); err != nil {
		n.t.Fatal(err)
	}
	n.KeepWith(func(_, stored string) bool {
		n.kept = stored
		return true
	})
	n.seconds = seconds
	n.Begin(ofBackup)
}

// want verifies the lines in force and in the copy, with each edit as @SECONDS RULE.
func (n *node) want(when, lines string) {
	n.t.Helper()
	got, _, _ := strings.Cut(n.Stored(), "\n# digest")
	got = strings.NewReplacer("# since 1970-01-01T00:00:", "@", "Z, formerly", "", "\n", "; ").Replace(got)
	if got != lines || n.kept != n.Stored() {
		n.t.Errorf("%s: in force is %q, want %q, and the same in the copy:\n%s", when, got, lines, n.kept)
	}
}

func TestEditsOutlastRestarts(t *testing.T) {
	n := newNode(t, "a l 1/1s\nb l 1/1s\n")
	n.start(10, "")
	n.want("at the first start", "a l 1/1s; b l 1/1s")

	n.write("a l 2/1s\nb l 1/1s\n")
	n.seconds = 20
	n.Refresh()
	n.want("after a reload", "a l 2/1s @20 1/1s; b l 1/1s")
	n.start(30, "")
	n.want("after a restart", "a l 2/1s @20 1/1s; b l 1/1s")

	n.write("a l 2/1s\nb l 3/1s\n")
	n.start(40, "")
	const edited = "a l 2/1s @20 1/1s; b l 3/1s @40 1/1s"
	n.want("after an edit during a stop", edited)

	for _, faulty := range []string{"a l many", "a l 4/1s\n"} {
		n.write(faulty)
		n.start(50, "")
		if n.want("after a start with "+faulty, edited); !n.Status().LoadFailed {
			t.Errorf("a start with %q reports no fault", faulty)
		}
	}
	if problems := n.Problems(); len(problems) != 1 || !problems[0].AllowsRestart {
		t.Errorf("the problems are %v, want one that allows a restart", problems)
	}
	if err := n.Reload(); err != nil {
		t.Fatal(err)
	}
	n.want("after CL.POLICY LOAD", "a l 4/1s @50 2/1s")
}

func TestEditsComeWithTheKeys(t *testing.T) {
	master := newNode(t, "same l 1/1s\nother l 1/1s\n")
	master.start(10, "")
	master.write("same l 2/1s\nother l 1/1s\n")
	master.seconds = 20
	master.Refresh()

	const file, adopted = "same l 2/1s\nother l 5/1s\nown l 1/1s\n", "same l 2/1s @20 1/1s; other l 5/1s @40 1/1s; own l 1/1s"
	replica := newNode(t, "same l 9/1s\n")
	replica.start(10, "")
	replica.write(file)
	replica.start(30, "")
	replica.seconds = 40
	for _, nothing := range []string{"", "a rule of a later release"} {
		replica.Adopt(nothing)
		replica.want("after a resync with "+nothing, "same l 2/1s @30 9/1s; other l 5/1s; own l 1/1s")
	}
	replica.Adopt(master.Stored())
	replica.want("after a full resync", adopted)

	restored := newNode(t, file)
	for _, seconds := range []int64{40, 50} {
		restored.start(seconds, master.Stored())
		restored.want("after a start from a backup", adopted)
	}
}
