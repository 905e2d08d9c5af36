package migrate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/keyspace"
)

func TestPrepareErrors(t *testing.T) {
	const notMoving = "ERR Slot %d does not move: say CLUSTER SETSLOT MIGRATING first"
	s, moving := newSource(t, nil), viewOf(t, "a", "b")
	longest := strings.Repeat("k", keyspace.MaxKeyBytes)
	for _, row := range []struct {
		view  *cluster.View
		words string
		want  any
	}{
		{nil, "foo x 0", argv.ErrNotInteger},
		{nil, "foo 0 1.5", argv.ErrNotInteger},
		{nil, "foo 0 0 MOVE", argv.ErrSyntax},
		{nil, "foo 0 0 AUTH", argv.ErrSyntax},
		{nil, "foo 0 0 AUTH2 ann", argv.ErrSyntax},
		{nil, "foo 0 0 KEYS bar", "ERR When using MIGRATE KEYS option, the key argument must be set to the empty string"},
		{nil, longest + " 0 0", nil},
		{nil, `"" 0 0 KEYS foo k` + longest, argv.ErrKeyTooLong},
		{nil, `"" 1 0 copy replace auth KEYS keys foo bar`, nil},
		{moving, `"" 0 0 KEYS foo {foo}2`, nil},
		{moving, "bar 0 0", nil},
		{moving, "foo 1 0", "ERR A node of a cluster has only database 0"},
		{moving, "baz 0 0", fmt.Sprintf(notMoving, 4813)},
		{moving, `"" 0 0 KEYS foo bar`, fmt.Sprintf(notMoving, barSlot)}, // one slot at a time
		{viewOf(t, "c", "b"), "foo 0 0", fmt.Sprintf(notMoving, fooSlot)},
	} {
		_, err := s.Prepare(migrateArgs(row.words), 0, row.view)
		check(t, fmt.Sprintf("%.50s", row.words), fmt.Sprint(err), fmt.Sprint(row.want))
	}
}

// TestPrepareCopiesKeys: the words are in the client's buffer, which is reused while the keys move.
func TestPrepareCopiesKeys(t *testing.T) {
	s := newSource(t, nil)
	for words, want := range map[string]string{
		"foo 0 0":              `["foo"]`,
		`"" 0 0`:               `[""]`,
		`"" 0 0 KEYS foo COPY`: `["foo" "COPY"]`,
		`"" 0 0 KEYS`:          `[]`,
	} {
		args := migrateArgs(words)
		m, err := s.Prepare(args, 0, nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, word := range args {
			clear(word)
		}
		check(t, words, fmt.Sprintf("%q", m.keys), want)
		check(t, words+": empty", m.IsEmpty(), want == "[]")
	}
}
