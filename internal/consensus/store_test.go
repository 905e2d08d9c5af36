package consensus

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cluster"
)

// TestUnusableStore: the error names the file and a remedy, and the remedy works.
func TestUnusableStore(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		members := n.startVoters("abc", 3)
		c := members[2]
		for slot := range 20 {
			change(t, c, addSlots("c", slot, slot))
		}
		file := filepath.Join(c.folder(), storeFile)
		expectError := func(what, remedy string) {
			t.Helper()
			if _, err := Open(c.options); err == nil || !strings.Contains(err.Error(), file) || !strings.Contains(err.Error(), remedy) {
				t.Fatalf("%s: %v", what, err)
			}
		}
		expectError("locked", "its own dir")
		n.stop("c")
		whole, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		metaPages := 2 * os.Getpagesize()
		for what, content := range map[string][]byte{
			"cut in its header": whole[:100],
			"cut after it":      whole[:metaPages],
			"cut later":         whole[:2*metaPages],
			"zeroed":            append(whole[:metaPages:metaPages], make([]byte, len(whole)-metaPages)...),
			"foreign":           bytes.Repeat([]byte("x"), len(whole)),
		} {
			if err := errors.Join(os.Remove(file), os.WriteFile(file, content, 0o600)); err != nil {
				t.Fatal(err)
			}
			expectError(what, "move "+c.folder()+" away")
		}
		if err := os.RemoveAll(c.folder()); err != nil {
			t.Fatal(err)
		}
		n.setCut("b", true)
		c = n.open("c")
		if _, err := members[0].dialRaft(t.Context(), idOf("c")); err == nil {
			t.Error("a node without its log is available for a majority")
		}
		n.setCut("b", false)
		awaitLeases(t, c)
		change(t, c, addSlots("c", 20, 20))
		expect(t, "a[] b[] c[{0 20}]", members[0], c)
	})
}

// TestLogOfFormerIdentity: a node whose nodes.conf was deleted does not bring the old log to a new cluster.
func TestLogOfFormerIdentity(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		members := n.startVoters("ab", 1)
		change(t, members[1], addSlots("b", 0, 9))
		for _, m := range members {
			n.stop(letterOf(m))
			if err := os.Remove(m.options.Path); err != nil {
				t.Fatal(err)
			}
		}
		members = n.start("ba")
		change(t, members[1], addSlots("a", 0, 0))
		expect(t, "a[{0 0}] b[]", members...)
	})
}

// TestFileBehindLog: nodes that are killed before their files name the others find these in the log.
func TestFileBehindLog(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		for _, m := range n.startVoters("abc", 3) {
			n.stop(letterOf(m))
			r := *m.current.Load()
			r.Map = cluster.New(addressOf(letterOf(m)))
			if err := m.learn(&r); err != nil {
				t.Fatal(err)
			}
		}
		expect(t, "a[] b[] c[]", n.open("a"), n.open("b"), n.open("c"))
	})
}
