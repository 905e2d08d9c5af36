package command

import (
	"bytes"
	"slices"

	"github.com/cellserver/cellserver/resp"
)

// A Command is one row of the table: everything that is known about a command without running it.
type Command struct {
	Name       string // in lower case; a subcommand's own
	Arity      int    // words including the name, and the container's; negative: at least that many
	Flags      Flags
	Categories Categories // the ACL categories that do not follow from the flags
	Action     Action
	Sender     Sender

	Keys     Keys
	KeyNotes string // the key specification's notes
	Channels Channels
	Secrets  Secrets
	Needs    Needs

	Group     string // of the documentation; a subcommand has its container's
	Since     string // the first version of Redis that had it; for the commands on limits, of redis-cell or cellserver
	Summary   string
	Arguments []Argument
	Tips      string // for clients that spread commands over several servers, as COMMAND INFO has them, separated by spaces

	Subcommands []*Command

	Container string // for a subcommand: the name of the command it belongs to; follows from the row's position
	Index     int    // the row's place among all, subcommands included; follows from the row's position
}

// Needs says which shards a command uses. EXEC takes those of all its commands before the first one runs.
type Needs uint8

const (
	Nothing   Needs = iota // no shard. For a row with keys, this means ItsKeys
	ItsKeys                // the shards of its keys
	AllShards              // all shards: it may look at the whole keyspace, or at data that belongs to all loops
)

// Channels says which words of a command are channel names that the user needs permission for. UNSUBSCRIBE and its relatives
// name channels too, but are not restricted.
type Channels uint8

const (
	NoChannels      Channels = iota // none
	OneChannel                      // the first argument
	EachChannel                     // all arguments
	ChannelPatterns                 // all arguments, each a pattern of names
)

// ChannelWords returns the words of a command that name channels.
func (c *Command) ChannelWords(words [][]byte) [][]byte {
	switch c.Channels {
	case NoChannels:
		return nil
	case OneChannel:
		return words[1:2]
	default:
		return words[1:]
	}
}

// Secrets says which words of a command are hidden from SLOWLOG and MONITOR.
type Secrets uint8

const (
	NoSecrets     Secrets = iota // none
	AllArguments                 // AUTH, ACL SETUSER: everything after the name
	Credentials                  // HELLO: the user's name and the password after AUTH
	SettingValues                // CONFIG SET: the values of those directives that are secret
	TargetLogin                  // MIGRATE: the login after AUTH or AUTH2
)

// SecretWords reports, by index, which words of a command are secrets; nil if none is. isSecretDirective reports whether a
// directive's value is a secret.
func (c *Command) SecretWords(words [][]byte, isSecretDirective func(name []byte) bool) []bool {
	if c.Secrets == NoSecrets {
		return nil
	}
	secret := make([]bool, len(words))
	hide := func(from, to int) {
		for i := from; i < min(to, len(words)); i++ {
			secret[i] = true
		}
	}
	switch c.Secrets {
	case AllArguments:
		hide(c.nameWords(), len(words))
	case Credentials:
		hideInOptions(words, 2, helloOptions, hide)
	case TargetLogin:
		hideInOptions(words, 6, migrateOptions, hide)
	case SettingValues:
		for i := c.nameWords(); i < len(words); i += 2 {
			if isSecretDirective(words[i]) {
				hide(i+1, i+2)
			}
		}
	}
	return secret
}

// A loginOption is one of a command with a login. It has a number of values, or takes all that follows.
type loginOption struct {
	name     string
	values   int
	isSecret bool
}

var (
	helloOptions   = []loginOption{{"AUTH", 2, true}, {"SETNAME", 1, false}}
	migrateOptions = []loginOption{{"AUTH", 1, true}, {"AUTH2", 2, true}, {"COPY", 0, false}, {"REPLACE", 0, false}, {"KEYS", 1 << 30, false}}
)

// hideInOptions also hides all from an unknown option on, which may be a misspelt AUTH.
func hideInOptions(words [][]byte, first int, options []loginOption, hide func(from, to int)) {
	for i := first; i < len(words); i++ {
		known := slices.IndexFunc(options, func(o loginOption) bool { return isWord(words[i], o.name) })
		if known < 0 {
			hide(i, len(words))
			return
		}
		if options[known].isSecret {
			hide(i+1, i+1+options[known].values)
		}
		i += options[known].values
	}
}

// nameWords returns how many words the command's name takes.
func (c *Command) nameWords() int {
	if c.Container != "" {
		return 2
	}
	return 1
}

// Has reports whether the command has one of the flags.
func (c *Command) Has(flags Flags) bool { return c.Flags&flags != 0 }

// Slow reports whether the command may take long, which is the case if it is not flagged as fast.
func (c *Command) Slow() bool { return c.Flags&Fast == 0 }

// FullName returns the name that errors and CLIENT LIST use for the command: "get", "client|id".
func (c *Command) FullName() string {
	if c.Container != "" {
		return c.Container + "|" + c.Name
	}
	return c.Name
}

// Takes reports whether the command may have that many words.
func (c *Command) Takes(words int) bool {
	if c.Arity < 0 {
		return words >= -c.Arity
	}
	return words == c.Arity
}

// HasKeys reports whether the command has keys. Shard channels look like keys, but do not count.
func (c *Command) HasKeys() bool {
	return (c.Keys.Step > 0 || c.Keys.CountedAt > 0) && c.Keys.Access&NotKey == 0
}

// KeyIndexes returns where the keys are among the words of a command: at first and every step words from there, before end. If
// the command states an impossible number of keys it returns no position, as in Redis.
func (c *Command) KeyIndexes(words [][]byte) (first, end, step int) {
	switch {
	case !c.HasKeys():
		return 0, 0, 1
	case c.Keys.Keyword != "" && len(words[c.Keys.First]) == 0:
		at := slices.IndexFunc(words, func(word []byte) bool { return isWord(word, c.Keys.Keyword) })
		if at < 0 {
			return 0, 0, 1
		}
		return at + 1, len(words), 1
	case c.Keys.CountedAt == 0:
		return c.Keys.First, c.Keys.End(len(words)), c.Keys.Step
	}
	n, isNumber := resp.ParseRedisInt(words[c.Keys.CountedAt])
	first = c.Keys.CountedAt + 1
	if !isNumber || n < 0 || n > int64(len(words)-first) {
		return 0, 0, 1
	}
	return first, first + int(n), 1
}

// KeyAccess returns what a command with these words does with one of its keys; the first key is 0.
func (c *Command) KeyAccess(key int, words [][]byte) Access {
	access := c.Keys.Access
	if key > 0 && c.Keys.SecondAccess != 0 {
		access = c.Keys.SecondAccess
	}
	if access&Variable == 0 {
		return access
	}
	unread := OW | Updates
	for _, word := range words[min(3, len(words)):] {
		if isWord(word, "GET") {
			return access &^ Variable
		}
		if isWord(word, "IFEQ") || isWord(word, "IFNE") {
			unread = RW | Updates
		}
	}
	return unread
}

func isWord(word []byte, keyword string) bool { return bytes.EqualFold(word, []byte(keyword)) }
