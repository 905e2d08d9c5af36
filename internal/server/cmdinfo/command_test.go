package cmdinfo

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/resp"
)

func reply(t *testing.T, table *command.Table, line string) string {
	t.Helper()
	args := unittest.Words(line)
	return unittest.Reply(t, func(w *resp.Writer) { Handlers[table.Find(args).FullName()](table, args, w) })
}

func TestReplies(t *testing.T) {
	table := command.NewTable()
	for _, row := range [][2]string{
		{"COMMAND COUNT", fmt.Sprint(len(table.Rows()))},
		{"COMMAND INFO PING unknown", `[["ping" -1 [fast] 0 0 0 [@fast @connection] ` +
			`["request_policy:all_shards" "response_policy:all_succeeded"] [] []] nil]`},
		{"COMMAND DOCS unknown rename", `["rename" ["summary" "Renames a key." "since" "1.0.0" "group" "generic" "arguments" ` +
			`[["name" "key" "type" "key" "key_spec_index" 0] ["name" "newkey" "type" "key" "key_spec_index" 1]]]]`},
		{"COMMAND LIST FILTERBY PATTERN slowlog*t", `["slowlog|get" "slowlog|reset"]`},
		{"COMMAND LIST FILTERBY MODULE other", "[]"},
		{"COMMAND LIST FILTERBY ACLCAT unknown", "[]"},
		{"COMMAND LIST FILTERBY PATTERN", "-ERR syntax error"},
		{"COMMAND GETKEYS DEL a b", `["a" "b"]`},
		{"COMMAND GETKEYS EVAL script 1 a b", `["a"]`},
		{"COMMAND GETKEYS unknown a", "-ERR Invalid command specified"},
		{"COMMAND GETKEYS PING a", "-ERR The command has no key arguments"},
		{"COMMAND GETKEYSANDFLAGS RENAME a", "-ERR Invalid number of arguments specified for command"},
		{"COMMAND GETKEYSANDFLAGS RENAME a b", `[["a" [RW access delete]] ["b" [OW update]]]`},
	} {
		if got := reply(t, table, row[0]); got != row[1] {
			t.Errorf("%s:\n got %s\nwant %s", row[0], got, row[1])
		}
	}
}

func TestPartsOfReplies(t *testing.T) {
	spec := func(index, last int) string {
		return fmt.Sprintf(`"begin_search" ["type" "index" "spec" ["index" %d]] `+
			`"find_keys" ["type" "range" "spec" ["lastkey" %d "keystep" 1 "limit" 0]]]`, index, last)
	}
	table := command.NewTable()
	for _, row := range [][2]string{
		{"COMMAND INFO del", `[["flags" [RM delete] ` + spec(1, -1) + "]"},
		{"COMMAND INFO object|encoding", spec(2, 0)},
		{"COMMAND INFO rename", `[["flags" [RW access delete] ` + spec(1, 0) + ` ["flags" [OW update] ` + spec(2, 0) + "]"},
		{"COMMAND INFO eval", `["index" 2]] "find_keys" ["type" "keynum" "spec" ["keynumidx" 0 "firstkey" 1 "keystep" 1]]`},
		{"COMMAND INFO migrate", `incomplete] "begin_search" ["type" "keyword" "spec" ["keyword" "KEYS" "startfrom" -2]]`},
		{"COMMAND DOCS expire", `"type" "oneof" "flags" [optional] "arguments" [["name" "nx" "type" "pure-token" "token" "NX"] `},
		{"COMMAND DOCS slowlog", `"subcommands" ["slowlog|get" [`},
		{"COMMAND LIST FILTERBY MODULE redis-cell", `["cl.throttle" "cl.probe" `},
		{"COMMAND LIST FILTERBY ACLCAT SCRIPTING", `"eval"`},
		{"slowlog HELP", "[SLOWLOG <subcommand> [<arg> [value] [opt] ...]. Subcommands are: GET [<count>]     Returns "},
	} {
		if got := reply(t, table, row[0]); !strings.Contains(got, row[1]) {
			t.Errorf("%s:\n got %s\nwant a part %s", row[0], got, row[1])
		}
	}
}

// TestEveryCommandIsDescribed also checks the length of each array and map, as reply reads them.
func TestEveryCommandIsDescribed(t *testing.T) {
	table := command.NewTable()
	for _, line := range []string{"COMMAND", "COMMAND INFO", "COMMAND DOCS", "COMMAND LIST"} {
		got := reply(t, table, line)
		for _, c := range command.All() {
			if !strings.Contains(got, `"`+c.FullName()+`"`) {
				t.Errorf("%s lacks %s", line, c.FullName())
			}
		}
	}
	for _, c := range command.All() {
		if c.Name == "help" && Handlers[c.FullName()] == nil {
			t.Errorf("%s has no handler", c.FullName())
		}
	}
}
