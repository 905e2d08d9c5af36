package command

// Keys says which words of a command are keys, as in Redis: the first, the last (negative: from the end) and the distance
// between them. The zero value means that there are none.
type Keys struct {
	First, Last, Step int
	Keyword           string // if the word of the first key is empty, the keys are all words after this one instead
	CountedAt         int    // the word with the number of keys, which follow it; 0 if the command has no such word
	Access            Access
	SecondAccess      Access // that of the second key, if it has its own specification; else 0
}

// End returns the index after the last key word of a command with n words.
func (k *Keys) End(n int) int {
	if k.Last < 0 {
		return n + k.Last + 1
	}
	return k.Last + 1
}

// The layouts of keys that the rows use.

func oneKey(access Access) Keys { return Keys{First: 1, Last: 1, Step: 1, Access: access} }

// allKeys is for commands whose arguments are all keys.
func allKeys(access Access) Keys { return Keys{First: 1, Last: -1, Step: 1, Access: access} }

// keysWithValues is for keys that are each followed by a value.
func keysWithValues(access Access) Keys { return Keys{First: 1, Last: -1, Step: 2, Access: access} }

// keysWithLimits is for keys that are each followed by the four words of a limit.
func keysWithLimits(access Access) Keys { return Keys{First: 1, Last: -1, Step: 5, Access: access} }

// callers is for keys that are each followed by a limit and a quantity, from the word first on. The last two
// words are never keys, so an option may follow.
func callers(first int) Keys {
	return Keys{First: first, Last: -3, Step: 3, Access: RW | Reads | Updates}
}

// twoKeys is for two keys that are used differently.
func twoKeys(first, second Access) Keys {
	return Keys{First: 1, Last: 2, Step: 1, Access: first, SecondAccess: second}
}

// subcommandKey is for the key after a subcommand's name.
func subcommandKey(access Access) Keys { return Keys{First: 2, Last: 2, Step: 1, Access: access} }

// countedKeys is for the keys of scripts, which follow their number.
func countedKeys(access Access) Keys { return Keys{CountedAt: 2, Access: access} }

// Access is what a command does with a key: the flags of Redis's key specifications.
type Access uint16

// One of the first four says what happens to the value; the others say what the user learns or does.
const (
	RO Access = 1 << iota // reads the value or its metadata
	RW                    // reads and changes it
	OW                    // writes a new one, whatever was there
	RM                    // removes it

	Reads    // the user learns something about the value, or can infer it
	Updates  // changes the value, with data from the user
	Inserts  // adds a value without changing any
	Deletes  // deletes one
	NotKey   // not a key, but routed like a key of that name
	Variable // the rest applies only with the word GET; without it the key is only written
)

var accessNames = []string{"RO", "RW", "OW", "RM", "access", "update", "insert", "delete", "not_key", "variable_flags"}

// Names returns Redis's names.
func (a Access) Names() []string { return namesOf(uint32(a), accessNames) }
