package protocol_test

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// absentCommands are the commands of Redis that cellserver, being a limiter, does not have. A word that begins with @ stands
// for all of Redis's commands in that category, and a container also for its subcommands.
var absentCommands = []struct{ commands, reason string }{
	{"@hash @list @set @sortedset @stream @bitmap @hyperloglog @geo", "every key is a string, and what limiters build from these is a command here"},
	{"lcs", "no limiter compares texts"},
	{"function fcall fcall_ro", "a limiter's scripts are short enough for EVAL"},
	{"script|debug", "there is no debugger for scripts"},
}

// TestAbsentCommandsAreDocumented: R-36 lists the words of absentCommands, in that order.
func TestAbsentCommandsAreDocumented(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../compat_test/CLAIMS.md")
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, row := range absentCommands {
		for word := range strings.FieldsSeq(row.commands) {
			if !strings.HasPrefix(word, "@") {
				word = strings.ReplaceAll(strings.ToUpper(word), "|", " ")
			}
			names = append(names, word)
		}
	}
	_, row, _ := strings.Cut(string(text), "\n| R-36 |")
	row, _, _ = strings.Cut(row, "\n")
	if want := ": " + strings.Join(names, ", ") + " |"; !strings.Contains(row, want) {
		t.Errorf("compat_test/CLAIMS.md, R-36: %s\ndoes not say%s", row, want)
	}
}

// TestAbsentCommands: every command that Redis has and cellserver lacks is listed with its reason, and no other is.
func TestAbsentCommands(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	ctx := context.Background()
	d := startDuel(t, nil, nil)
	list := func(server rival, filter ...any) (names []string) {
		client := redis.NewClient(&redis.Options{Addr: server.address})
		defer client.Close()
		names, err := client.Do(ctx, append([]any{"COMMAND", "LIST"}, filter...)...).StringSlice()
		if err != nil {
			t.Fatal(server.name, err)
		}
		return names
	}
	absent := map[string]bool{}
	for _, row := range absentCommands {
		for word := range strings.FieldsSeq(row.commands) {
			if category, isCategory := strings.CutPrefix(word, "@"); isCategory {
				for _, name := range list(d.redis, "FILTERBY", "ACLCAT", category) {
					container, _, _ := strings.Cut(name, "|")
					absent[container] = true
				}
			} else {
				absent[word] = true
			}
		}
	}
	own := list(d.cell)
	for _, name := range list(d.redis) {
		container, _, _ := strings.Cut(name, "|")
		switch has, listed := slices.Contains(own, name), absent[container] || absent[name]; {
		case has && listed:
			t.Errorf("%s is there: take it off the list", name)
		case !has && !listed:
			t.Errorf("%s is missing", name)
		}
	}
}
