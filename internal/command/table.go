package command

import (
	"slices"
	"strings"
)

// rows are the commands in the order in which COMMAND lists them; all also has their subcommands, by Index.
var rows, all = complete(slices.Concat(throttleRows, policyRows, stringRows, keyRows, keyspaceRows, transactionRows, scriptRows, connectionRows,
	replicationRows, clusterRows, aclRows, serverRows, measuringRows, pubsubRows, processRows))

// complete fills in what follows from other rows and from a row's position.
func complete(rows []*Command) (_, all []*Command) {
	add := func(c *Command) {
		c.Index = len(all)
		if c.Needs == Nothing && c.Keys.Step > 0 {
			c.Needs = ItsKeys
		}
		if c.Sender == Anybody && c.HasKeys() {
			c.Sender = Limiters
		}
		all = append(all, c)
	}
	for _, row := range rows {
		add(row)
		for _, sub := range row.Subcommands {
			sub.Container, sub.Group = row.Name, row.Group
			add(sub)
		}
	}
	return rows, all
}

// eachWith adds flags to rows.
func eachWith(flags Flags, rows []*Command) []*Command {
	for _, row := range rows {
		row.Flags |= flags
	}
	return rows
}

// All returns all commands, including subcommands, each at its Index. All tables share them, so they must not be changed.
func All() []*Command { return all }

// A Table finds commands by the names that they answer to, ignoring case. Those are their own names until Rename.
type Table struct {
	byName map[string]*Command
	rows   []*Command
}

// NewTable returns a table of all commands.
func NewTable() *Table {
	t := &Table{byName: make(map[string]*Command, len(rows)), rows: slices.Clone(rows)}
	for _, row := range rows {
		t.byName[row.Name] = row
	}
	return t
}

// Rows returns the commands that answer to a name, without subcommands, in the order in which COMMAND lists them.
func (t *Table) Rows() []*Command { return t.rows }

// MaxNameBytes is the longest name that a command may be given. It bounds the buffer in which a name is converted to lower
// case.
const MaxNameBytes = 128

// Find returns the command that the words name, or nil. For a container, that is its subcommand if it has one with that name.
func (t *Table) Find(words [][]byte) *Command {
	var buffer [MaxNameBytes]byte
	name, fits := lower(&buffer, words[0])
	if !fits {
		return nil
	}
	found := t.byName[string(name)]
	if found == nil || found.Subcommands == nil || len(words) < 2 {
		return found
	}
	if sub := found.subcommand(words[1]); sub != nil {
		return sub
	}
	return found
}

func (c *Command) subcommand(word []byte) *Command {
	var buffer [MaxNameBytes]byte
	name, _ := lower(&buffer, word)
	for _, sub := range c.Subcommands {
		if sub.Name == string(name) {
			return sub
		}
	}
	return nil
}

// Named returns the command with a name in COMMAND INFO's notation, "get" or "client|id", or nil.
func (t *Table) Named(name []byte) *Command {
	container, sub, isSub := strings.Cut(strings.ToLower(string(name)), "|")
	found := t.byName[container]
	if !isSub || found == nil {
		return found
	}
	return found.subcommand([]byte(sub))
}

func lower(buffer *[MaxNameBytes]byte, word []byte) (name []byte, fits bool) {
	if len(word) > len(buffer) {
		return nil, false
	}
	for i, b := range word {
		if 'A' <= b && b <= 'Z' {
			b += 'a' - 'A'
		}
		buffer[i] = b
	}
	return buffer[:len(word)], true
}

// Answers reports whether a command, but not a subcommand, answers to a name in lower case.
func (t *Table) Answers(name string) bool { return t.byName[name] != nil }

// Rename makes the command that answers to one name answer to another, or to none if that is empty. Names are in lower case.
// The row keeps the command's own name, which COMMAND and error replies continue to use.
func (t *Table) Rename(from, to string) {
	row := t.byName[from]
	delete(t.byName, from)
	if to != "" {
		t.byName[to] = row
		return
	}
	t.rows = slices.DeleteFunc(t.rows, func(each *Command) bool { return each == row })
}
