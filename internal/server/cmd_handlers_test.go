package server

import (
	"testing"

	"github.com/cellserver/cellserver/internal/command"
)

// TestHandlers: every row of the command table has exactly one function, except for containers, which may have none; and every
// function has its row.
func TestHandlers(t *testing.T) {
	parallel(t)
	unbound := make(map[string]bool, len(handlers))
	for name := range handlers {
		unbound[name] = true
	}
	for _, row := range command.All() {
		name := row.FullName()
		delete(unbound, name)
		functions := 0
		for _, is := range []bool{handlers[name].decide != nil, handlers[name].keyed != nil, handlers[name].local != nil, handlers[name].own != nil} {
			if is {
				functions++
			}
		}
		if functions != 1 && (functions != 0 || row.Subcommands == nil) {
			t.Errorf("%s has %d functions", name, functions)
		}
		if row.Subcommands != nil && (functions == 1) != row.Takes(1) {
			t.Errorf("%s has %d functions, and an arity of %d", name, functions, row.Arity)
		}
		if handlers[name].own != nil && !row.Has(command.NoScript) {
			t.Errorf("%s needs a connection, and the table lets scripts call it", name)
		}
		if handlers[name].keyed != nil && row.Needs != command.ItsKeys {
			t.Errorf("%s runs on the shards of its keys, and the table does not say that it needs them", name)
		}
	}
	for name := range unbound {
		t.Errorf("%s has a function and no row", name)
	}
}
