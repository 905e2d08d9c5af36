// Package command is the table of commands, as data: what each is called, how many words it takes, which of them are keys,
// channels or secrets, when and by whom it may be used, and what COMMAND, HELP and ACLs say about it. It knows nothing of a
// server. Package server binds a function to each row, and decides by the row's contents, never by a command's name if a row
// can express the same.
//
// # Rows
//
// The rows are in the files rows_*.go, by family. The server acts on the first line of a row; the other lines are for people
// and client libraries:
//
//	{Name: "getdel", Arity: 2, Flags: Write | Fast, Categories: inString, Keys: oneKey(RW | Reads | Deletes),
//		Group: "string", Since: "6.2.0", Summary: "Returns a key's TAT and deletes the key.", Arguments: arguments("key")},
//
// If Redis has the command, the row describes Redis's command in Redis's terms, so a client that reads COMMAND finds what it
// expects.
//
// # Traits
//
// What the server needs to know beyond Redis's terms is in our own [Flags], in [Action] and in [Sender]. COMMAND shows none
// of them. Most rows need none, but read through them when you add a row.
//
// # Keys
//
// Most commands have their keys at fixed words; scripts state how many they have (see [Keys]). [Access] says what happens to a
// key, which is what ACLs check. The shards that a command needs follow from its keys; a command without keys that still needs
// shards says so ([Needs]).
//
// # Arguments
//
// The arguments of a command are written in the notation of Redis's usage lines, which arguments.go explains. COMMAND DOCS
// returns them in structured form, and HELP prints them.
package command
