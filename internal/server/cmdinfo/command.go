package cmdinfo

import (
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/glob"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/resp"
)

// This file has COMMAND and its subcommands, which all answer from the command table.

func commandAll(table *command.Table, _ [][]byte, w *resp.Writer) {
	rows := table.Rows()
	w.Array(len(rows))
	for _, row := range rows {
		describe(w, row)
	}
}

func commandCount(table *command.Table, _ [][]byte, w *resp.Writer) {
	w.Int(int64(len(table.Rows())))
}

func commandInfo(table *command.Table, args [][]byte, w *resp.Writer) {
	if len(args) == 2 {
		commandAll(table, args, w)
		return
	}
	w.Array(len(args) - 2)
	for _, name := range args[2:] {
		if row := table.Named(name); row != nil {
			describe(w, row)
		} else {
			w.Null()
		}
	}
}

// describe writes the ten elements of COMMAND INFO's reply for a command.
func describe(w *resp.Writer, c *command.Command) {
	w.Array(10)
	w.BulkString(c.FullName())
	w.Int(int64(c.Arity))
	writeSimpleSet(w, c.Flags.Names())
	w.Int(int64(c.Keys.First))
	w.Int(int64(c.Keys.Last))
	w.Int(int64(c.Keys.Step))
	categories := c.CategoryNames()
	w.Set(len(categories))
	for _, category := range categories {
		w.Simple("@" + category)
	}
	tips := strings.Fields(c.Tips)
	w.Set(len(tips))
	for _, tip := range tips {
		w.BulkString(tip)
	}
	describeKeys(w, c)
	w.Set(len(c.Subcommands))
	for _, sub := range c.Subcommands {
		describe(w, sub)
	}
}

func writeSimpleSet(w *resp.Writer, words []string) {
	w.Set(len(words))
	for _, word := range words {
		w.Simple(word)
	}
}

// describeKeys writes the key specifications: none, one for all keys, or one each for two keys that are used differently.
func describeKeys(w *resp.Writer, c *command.Command) {
	last := c.Keys.Last
	if last >= 0 {
		last -= c.Keys.First // counted from the first key
	}
	step := c.Keys.Step
	switch {
	case c.Keys.CountedAt > 0:
		w.Set(1)
		describeKey(w, c.KeyNotes, c.Keys.Access, c.Keys.CountedAt, "keynum", keySpecPart{"keynumidx", 0}, keySpecPart{"firstkey", 1}, keySpecPart{"keystep", 1})
	case step == 0:
		w.Set(0)
	case c.Keys.Keyword != "":
		w.Set(2)
		describeKey(w, c.KeyNotes, c.Keys.Access, c.Keys.First, "range", keySpecPart{"lastkey", 0}, keySpecPart{"keystep", step}, keySpecPart{"limit", 0})
		describeKeysAfter(w, c)
	case c.Keys.SecondAccess != 0:
		w.Set(2)
		describeKey(w, c.KeyNotes, c.Keys.Access, c.Keys.First, "range", keySpecPart{"lastkey", 0}, keySpecPart{"keystep", step}, keySpecPart{"limit", 0})
		describeKey(w, c.KeyNotes, c.Keys.SecondAccess, c.Keys.First+1, "range", keySpecPart{"lastkey", 0}, keySpecPart{"keystep", step}, keySpecPart{"limit", 0})
	default:
		w.Set(1)
		describeKey(w, c.KeyNotes, c.Keys.Access, c.Keys.First, "range", keySpecPart{"lastkey", last}, keySpecPart{"keystep", step}, keySpecPart{"limit", 0})
	}
}

// describeKeysAfter writes the specification of keys that follow a keyword, which Redis looks for from the end.
func describeKeysAfter(w *resp.Writer, c *command.Command) {
	w.Map(3)
	w.BulkString("flags")
	writeSimpleSet(w, append(c.Keys.Access.Names(), "incomplete"))
	w.BulkString("begin_search")
	w.Map(2)
	w.BulkString("type")
	w.BulkString("keyword")
	w.BulkString("spec")
	w.Map(2)
	w.BulkString("keyword")
	w.BulkString(c.Keys.Keyword)
	w.BulkString("startfrom")
	w.Int(-2)
	describeRange(w, "range", keySpecPart{"lastkey", -1}, keySpecPart{"keystep", 1}, keySpecPart{"limit", 0})
}

// keySpecPart is one number of a key specification.
type keySpecPart struct {
	name  string
	value int
}

func describeKey(w *resp.Writer, notes string, access command.Access, first int, find string, parts ...keySpecPart) {
	if notes == "" {
		w.Map(3)
	} else {
		w.Map(4)
		w.BulkString("notes")
		w.BulkString(notes)
	}
	w.BulkString("flags")
	writeSimpleSet(w, access.Names())
	w.BulkString("begin_search")
	w.Map(2)
	w.BulkString("type")
	w.BulkString("index")
	w.BulkString("spec")
	w.Map(1)
	w.BulkString("index")
	w.Int(int64(first))
	describeRange(w, find, parts...)
}

// describeRange writes how to find the keys from where they begin.
func describeRange(w *resp.Writer, find string, parts ...keySpecPart) {
	w.BulkString("find_keys")
	w.Map(2)
	w.BulkString("type")
	w.BulkString(find)
	w.BulkString("spec")
	w.Map(len(parts))
	for _, part := range parts {
		w.BulkString(part.name)
		w.Int(int64(part.value))
	}
}

func commandDocs(table *command.Table, args [][]byte, w *resp.Writer) {
	rows := table.Rows()
	if len(args) > 2 {
		rows = nil
		for _, name := range args[2:] {
			if row := table.Named(name); row != nil {
				rows = append(rows, row)
			}
		}
	}
	writeDocs(w, rows)
}

func writeDocs(w *resp.Writer, rows []*command.Command) {
	w.Map(len(rows))
	for _, row := range rows {
		w.BulkString(row.FullName())
		document(w, row)
	}
}

func document(w *resp.Writer, c *command.Command) {
	fields := 3
	for _, extra := range []bool{len(c.Arguments) > 0, len(c.Subcommands) > 0} {
		if extra {
			fields++
		}
	}
	w.Map(fields)
	w.BulkString("summary")
	w.BulkString(c.Summary)
	w.BulkString("since")
	w.BulkString(c.Since)
	w.BulkString("group")
	w.BulkString(c.Group)
	if len(c.Arguments) > 0 {
		w.BulkString("arguments")
		keySpecs, keysSeen := 1, 0
		if c.Keys.SecondAccess != 0 {
			keySpecs = 2
		}
		writeArguments(w, c.Arguments, keySpecs, &keysSeen)
	}
	if len(c.Subcommands) > 0 {
		w.BulkString("subcommands")
		writeDocs(w, c.Subcommands)
	}
}

// writeArguments writes the list of arguments in COMMAND DOCS. keySpecs is the number of key specifications that the command
// has, and keysSeen the number of keys written so far.
func writeArguments(w *resp.Writer, all []command.Argument, keySpecs int, keysSeen *int) {
	w.Array(len(all))
	for i := range all {
		a := &all[i]
		var flags []string
		for _, flag := range []struct {
			is   bool
			name string
		}{{a.Optional, "optional"}, {a.Multiple, "multiple"}, {a.MultipleToken, "multiple_token"}} {
			if flag.is {
				flags = append(flags, flag.name)
			}
		}
		fields := 2
		for _, extra := range []bool{a.Type == command.TypeKey, a.Token != "", flags != nil, a.Parts != nil} {
			if extra {
				fields++
			}
		}
		w.Map(fields)
		w.BulkString("name")
		w.BulkString(a.Name)
		w.BulkString("type")
		w.BulkString(a.Type)
		if a.Type == command.TypeKey {
			w.BulkString("key_spec_index")
			w.Int(int64(min(*keysSeen, keySpecs-1)))
			*keysSeen++
		}
		if a.Token != "" {
			w.BulkString("token")
			w.BulkString(a.Token)
		}
		if flags != nil {
			w.BulkString("flags")
			writeSimpleSet(w, flags)
		}
		if a.Parts != nil {
			w.BulkString("arguments")
			writeArguments(w, a.Parts, keySpecs, keysSeen)
		}
	}
}

// commandList answers COMMAND LIST [FILTERBY MODULE name | ACLCAT category | PATTERN pattern].
func commandList(table *command.Table, args [][]byte, w *resp.Writer) {
	matching := func(*command.Command) bool { return true }
	switch {
	case len(args) == 2:
	case len(args) == 5 && argv.Is(args[2], "FILTERBY") && argv.Is(args[3], "MODULE"):
		matching = func(c *command.Command) bool { return string(args[4]) == serverid.ModuleName && c.Has(command.Module) }
	case len(args) == 5 && argv.Is(args[2], "FILTERBY") && argv.Is(args[3], "ACLCAT"):
		category := strings.ToLower(string(args[4]))
		matching = func(c *command.Command) bool { return slices.Contains(c.CategoryNames(), category) }
	case len(args) == 5 && argv.Is(args[2], "FILTERBY") && argv.Is(args[3], "PATTERN"):
		matching = func(c *command.Command) bool { return glob.Match(args[4], []byte(c.FullName())) }
	default:
		w.Error(argv.ErrSyntax.Error())
		return
	}
	var names []string
	for _, row := range table.Rows() {
		for _, c := range append([]*command.Command{row}, row.Subcommands...) {
			if matching(c) {
				names = append(names, c.FullName())
			}
		}
	}
	w.Array(len(names))
	for _, name := range names {
		w.BulkString(name)
	}
}

func commandGetKeys(table *command.Table, args [][]byte, w *resp.Writer) {
	if _, keys, ok := commandKeys(table, args[2:], w); ok {
		w.Array(len(keys))
		for _, key := range keys {
			w.Bulk(key)
		}
	}
}

func commandGetKeysAndFlags(table *command.Table, args [][]byte, w *resp.Writer) {
	words := args[2:]
	row, keys, ok := commandKeys(table, words, w)
	if !ok {
		return
	}
	w.Array(len(keys))
	for i, key := range keys {
		w.Array(2)
		w.Bulk(key)
		writeSimpleSet(w, row.KeyAccess(i, words).Names())
	}
}

// commandKeys returns the words of a command that are keys, or replies with why it can't.
func commandKeys(table *command.Table, words [][]byte, w *resp.Writer) (row *command.Command, keys [][]byte, ok bool) {
	row = table.Find(words)
	switch {
	case row == nil, row.Subcommands != nil && !row.Takes(1): // a container that does nothing by itself
		w.Error("ERR Invalid command specified")
		return nil, nil, false
	case !row.HasKeys():
		w.Error("ERR The command has no key arguments")
		return nil, nil, false
	case !row.Takes(len(words)):
		w.Error("ERR Invalid number of arguments specified for command")
		return nil, nil, false
	}
	first, end, step := row.KeyIndexes(words)
	for i := first; i < end; i += step {
		keys = append(keys, words[i])
	}
	return row, keys, true
}

// help answers the HELP subcommand of any command: for each subcommand, one line with its syntax and one that says what it
// does.
func help(table *command.Table, args [][]byte, w *resp.Writer) {
	container := table.Named(args[0])
	lines := []string{strings.ToUpper(container.Name) + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"}
	for _, sub := range container.Subcommands {
		usage := strings.ToUpper(sub.Name)
		for i := range sub.Arguments {
			usage += " " + sub.Arguments[i].Usage()
		}
		lines = append(lines, usage, "    "+sub.Summary)
	}
	w.Array(len(lines))
	for _, line := range lines {
		w.Simple(line)
	}
}
