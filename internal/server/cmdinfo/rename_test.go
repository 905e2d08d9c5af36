package cmdinfo

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/unittest"
)

// renames returns a rename-command line for each pair of names.
func renames(t *testing.T, pairs ...string) []config.Line {
	return unittest.Config(t, "rename-command "+strings.Join(pairs, "\nrename-command ")).Renames
}

func TestRenameChangesTheTable(t *testing.T) {
	table, longest := command.NewTable(), strings.Repeat("x", command.MaxNameBytes)
	r := NewRenamer(table, []string{"spop", "sadd"})
	err := r.Rename(renames(t, "DEL Remove", "ping ''", "echo ping", "get get", "ttl "+longest,
		"sadd ''", "exists sadd", "spop pop", "hexpire ''", "type digest"))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"REMOVE": "del", "ping": "echo", "get": "get", longest: "ttl", "sadd": "exists", "digest": "type",
		"del": "", "echo": "", "pop": "",
	} {
		got := ""
		if c := table.Find(unittest.Words(name)); c != nil {
			got = c.Name
		}
		if got != want {
			t.Errorf("%s finds %q, want %q", name, got, want)
		}
	}
	if want := []string{"rename-command spop pop: cellserver has no command spop to rename to pop"}; !slices.Equal(r.Notes, want) {
		t.Errorf("notes: %q", r.Notes)
	}
}

func TestRenameErrorsNameTheLine(t *testing.T) {
	for pair, want := range map[string]string{
		"unknown x": "No such command in rename-command",
		"spop x":    "No such command in rename-command",
		"get DEL":   "Target command name already exists",
		"get sadd":  "Target command name already exists",
		"get pop":   "Target command name already exists",

		"get " + strings.Repeat("x", command.MaxNameBytes+1): "A command's name has at most 128 bytes",
	} {
		lines := renames(t, "spop pop", pair)
		err := NewRenamer(command.NewTable(), []string{"spop", "sadd"}).Rename(lines)
		if e, ok := errors.AsType[*config.Error](err); !ok || e.Source != lines[1].Source || e.Err.Error() != want {
			t.Errorf("%s: %v", pair, err)
		}
	}
}

func TestRenamedLeavesOutDisabledCommands(t *testing.T) {
	if got := Renamed(renames(t, "DEL Remove", "ping ''")); !maps.Equal(got, map[string]string{"remove": "del"}) {
		t.Errorf("%v", got)
	}
}
