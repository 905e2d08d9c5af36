package protocol_test

import (
	"regexp"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
)

// An allowance is an intended difference between the replies of Redis and of cellserver.
type allowance struct {
	commands string // their names, as commandName gives them
	reason   string
	same     func(redis, cell harness.Reply) bool // called where the bytes differ
}

var allowances = []allowance{
	{"client|id", "connections are counted by each server for itself", bothIntegers},
	{"hello", "so are they here; redis-cell is listed as a module", sameHello},
	{"client|list client|info", "addresses, ages, buffers; cellserver has the fields of Redis 7.2 too", sameClientLines},
	{"client|getredir", "for they tell such a number", bothIntegers},
	{"acl|help client|help command|help config|help debug|help latency|help memory|help object|help pubsub|help script|help slowlog|help", "each lists its own subcommands", sameFirst},
	{"ttl", "time passes between the two", near(10)},
	{"pttl", "time passes between the two", near(10_000)},
	{"time", "and microseconds", shapeOf},
	{"keys", "keys have no order", sameElements},
	{"pubsub|channels pubsub|shardchannels", "channels have no order", sameElements},
	{"config|get", "directives have no order", samePairs},
	{"acl|getuser acl|list", "categories have no order", sameWords},
	{"acl|setuser", "a wrong word may be a password, so only its place is named", sameRuleError},
	{"slowlog|get", "numbers, times and addresses", sameSlowlog},
	{"command|list", "commands have no order", sameElements},
	{"scan", "keys have no order", sameScan},
	{"eval eval_ro evalsha evalsha_ro exec", "an unknown command is named", sameUnknown},
	{"object|encoding", "keys are embstr as those of redis-cell, not int as those of SET", bothOf("$3 int", "$6 embstr")},
	{"object|refcount", "Redis counts the command that waits in a transaction", bothIntegers},
	{"memory|usage", "entries have another layout", bothIntegers},
}

// sameBytes is the rule for everything else.
func sameBytes(redis, cell harness.Reply) bool { return redis.Raw == cell.Raw }

// sameReply compares by the rule of a command.
func sameReply(command string, redis, cell harness.Reply) bool {
	if sameBytes(redis, cell) {
		return true
	}
	for i := range allowances {
		a := &allowances[i]
		for name := range strings.FieldsSeq(a.commands) {
			if name == command && a.same(redis, cell) {
				return true
			}
		}
	}
	return false
}

// containers are the commands whose second word is part of the name.
var containers = " acl client command config debug function latency memory module object pubsub script slowlog xgroup xinfo cluster "

// commandName returns Redis's name for a command: "get", "client|id".
func commandName(words []string) string {
	if len(words) == 0 {
		return ""
	}
	name := strings.ToLower(words[0])
	if len(words) > 1 && strings.Contains(containers, " "+name+" ") {
		name += "|" + strings.ToLower(words[1])
	}
	return name
}

// sameFirst compares the first elements of arrays whose others differ.
func sameFirst(redis, cell harness.Reply) bool {
	return redis.IsArray() && cell.IsArray() && len(cell.Elements) > 0 && sameBytes(redis.Elements[0], cell.Elements[0])
}

func bothIntegers(redis, cell harness.Reply) bool { return redis.Kind == ':' && cell.Kind == ':' }

// unknownInScript is what cellserver appends to Redis's error for an unknown command in a script.
var (
	unknownInScript = regexp.MustCompile(`(Unknown Redis command called from script): '[^']*'( \(cellserver holds limiter keys only\))?`)
	bulkLength      = regexp.MustCompile(`\$\d+\r\n([^\r]*Unknown Redis command)`)
)

func sameUnknown(redis, cell harness.Reply) bool {
	own := unknownInScript.ReplaceAllString(cell.Raw, "$1")
	return own != cell.Raw && bulkLength.ReplaceAllString(redis.Raw, "$1") == bulkLength.ReplaceAllString(own, "$1")
}

// near lets integers differ by up to the given amount.
func near(most int64) func(redis, cell harness.Reply) bool {
	return func(redis, cell harness.Reply) bool {
		r, isInteger := redis.Integer()
		c, isIntegerToo := cell.Integer()
		return isInteger && isIntegerToo && max(r-c, c-r) <= most && r >= 0 && c >= 0
	}
}

// bothOf lets these two replies differ, as wireForm shows them.
func bothOf(redisSays, cellSays string) func(redis, cell harness.Reply) bool {
	return func(redis, cell harness.Reply) bool {
		return wireForm(redis) == redisSays && wireForm(cell) == cellSays
	}
}

func sameElements(redis, cell harness.Reply) bool {
	return redis.Kind == cell.Kind && strings.Join(sortedElements(redis), "") == strings.Join(sortedElements(cell), "")
}

// samePairs compares what a map has in any order, in RESP2 too.
func samePairs(redis, cell harness.Reply) bool {
	if redis.Kind != cell.Kind || len(redis.Elements) != len(cell.Elements) {
		return false
	}
	for i := 0; i+1 < len(redis.Elements); i += 2 {
		if value, found := cell.Field(redis.Elements[i].Text); !found || !sameBytes(redis.Elements[i+1], value) {
			return false
		}
	}
	return true
}

// sameWords compares replies by the words in them, in any order.
func sameWords(redis, cell harness.Reply) bool {
	r, c := strings.Fields(redis.Raw), strings.Fields(cell.Raw)
	slices.Sort(r)
	slices.Sort(c)
	return slices.Equal(r, c)
}

// sameSlowlog compares entries of number, time, duration, arguments, address and name by the arguments and the name.
func sameSlowlog(redis, cell harness.Reply) bool {
	if !redis.IsArray() || !cell.IsArray() || len(redis.Elements) != len(cell.Elements) {
		return false
	}
	for i, entry := range redis.Elements {
		if own := cell.Elements[i]; !shapeOf(entry, own) || len(entry.Elements) != 6 ||
			!sameBytes(entry.Elements[3], own.Elements[3]) || !sameBytes(entry.Elements[5], own.Elements[5]) {
			return false
		}
	}
	return true
}

// sameScan compares a cursor and keys.
func sameScan(redis, cell harness.Reply) bool {
	return len(redis.Elements) == 2 && len(cell.Elements) == 2 && sameBytes(redis.Elements[0], cell.Elements[0]) &&
		sameElements(redis.Elements[1], cell.Elements[1])
}

// shapeOf compares only types and numbers of elements.
func shapeOf(redis, cell harness.Reply) bool {
	same := redis.Kind == cell.Kind && len(redis.Elements) == len(cell.Elements)
	for i := 0; same && i < len(redis.Elements); i++ {
		same = shapeOf(redis.Elements[i], cell.Elements[i])
	}
	return same
}

func sameHello(redis, cell harness.Reply) bool {
	if redis.Kind != cell.Kind || len(redis.Elements) != len(cell.Elements) {
		return false
	}
	for i := range redis.Elements {
		switch key := redis.Elements[i&^1].Text; {
		case key == "id" && i%2 == 1:
			if !bothIntegers(redis.Elements[i], cell.Elements[i]) {
				return false
			}
		case key == "modules" && i%2 == 1:
			if !redis.Elements[i].IsArray() || !cell.Elements[i].IsArray() {
				return false
			}
		case !sameBytes(redis.Elements[i], cell.Elements[i]):
			return false
		}
	}
	return true
}

var (
	ownFields  = regexp.MustCompile(`\b(id|addr|laddr|fd|age|idle|qbuf|qbuf-free|argv-mem|multi-mem|rbs|rbp|obl|oll|omem|tot-mem)=\S*`)
	laterField = regexp.MustCompile(` (lib-name|lib-ver)=\S*`)
)

func sameClientLines(redis, cell harness.Reply) bool {
	plain := func(r harness.Reply) string {
		return laterField.ReplaceAllString(ownFields.ReplaceAllString(r.Text, "$1"), "")
	}
	return redis.Kind == cell.Kind && plain(redis) == plain(cell)
}

var hiddenRule = regexp.MustCompile(`\(word \d+ after the name\)|\(redacted\)`)

func sameRuleError(redis, cell harness.Reply) bool {
	parts := hiddenRule.Split(cell.Raw, 2)
	return len(parts) == 2 && strings.HasPrefix(redis.Raw, parts[0]) && strings.HasSuffix(redis.Raw, parts[1])
}
