package command

import (
	"strings"
	"testing"
)

// TestFind: a command is found by its words and by its name, in any case, without allocating. An unknown subcommand finds its
// container.
func TestFind(t *testing.T) {
	table := NewTable()
	for line, want := range map[string]string{
		"get k":                   "get",
		"GeT":                     "get",
		"CLIENT ID":               "client|id",
		"client":                  "client",
		"client nosuch":           "client",
		"command":                 "command",
		"command Docs get":        "command|docs",
		"nosuch":                  "",
		"client|id":               "",
		strings.Repeat("x", 1000): "",
		"object encoding object":  "object|encoding",
	} {
		var words [][]byte
		for word := range strings.FieldsSeq(line) {
			words = append(words, []byte(word))
		}
		var found *Command
		if n := testing.AllocsPerRun(10, func() { found = table.Find(words) }); n != 0 {
			t.Errorf("%s: %v allocations", line, n)
		}
		if got := nameOf(found); got != want {
			t.Errorf("%s: found %q, want %q", line, got, want)
		}
	}
	for name, want := range map[string]string{"get": "get", "Client|ID": "client|id", "client|nosuch": "", "nosuch": "", "get|x": ""} {
		if got := nameOf(table.Named([]byte(name))); got != want {
			t.Errorf("%s: named %q, want %q", name, got, want)
		}
	}
}

func nameOf(c *Command) string {
	if c == nil {
		return ""
	}
	return c.FullName()
}

// TestRename: a command answers to its new name only, or to none, and is still told by its own; other tables have it as it was.
func TestRename(t *testing.T) {
	table := NewTable()
	table.Rename("get", "fetch")
	table.Rename("config", "")
	if table.Answers("get") || table.Answers("config") || nameOf(table.Named([]byte("FETCH"))) != "get" {
		t.Error("the old names answer, or the new one does not")
	}
	if got, want := len(table.Rows()), len(NewTable().Rows())-1; got != want {
		t.Errorf("%d rows, want %d", got, want)
	}
	if other := NewTable(); !other.Answers("get") || !other.Answers("config") {
		t.Error("another table has changed")
	}
}

// TestRows holds every row to what follows from its other fields.
func TestRows(t *testing.T) {
	seen := map[string]bool{}
	for i, c := range All() {
		name := c.FullName()
		if seen[name] || c.Index != i {
			t.Errorf("%s stands twice, or at %d instead of %d", name, c.Index, i)
		}
		seen[name] = true
		if c.Name != strings.ToLower(c.Name) || len(c.Name) > MaxNameBytes {
			t.Errorf("%s cannot be found by its name", name)
		}
		if c.Arity == 0 || c.Group == "" || c.Since == "" || !strings.HasSuffix(c.Summary, ".") {
			t.Errorf("%s lacks its arity, group or version, or a summary that ends in a full stop", name)
		}
		if c.Has(Write) && c.Has(ReadOnly) {
			t.Errorf("%s both writes and only reads", name)
		}
		if hasKeys := c.Keys.Step > 0 || c.Keys.CountedAt > 0; hasKeys != (c.Keys.Access != 0) {
			t.Errorf("%s has keys and does nothing with them, or the other way round", name)
		}
		if c.Needs == ItsKeys && c.Keys.Step == 0 {
			t.Errorf("%s needs the shards of keys that it does not have", name)
		}
		if least := max(c.Arity, -c.Arity); c.HasKeys() && c.Keys.First >= least || c.Channels != NoChannels && least < 2 {
			t.Errorf("%s may be given without its first key or channel", name)
		}
	}
}

// TestSecretWords: what others must not see is known by its place.
func TestSecretWords(t *testing.T) {
	isSecretDirective := func(name []byte) bool { return string(name) == "requirepass" }
	table := NewTable()
	for line, want := range map[string]string{
		"auth x":                        "auth *",
		"auth joe x":                    "auth * *",
		"acl setuser joe >x":            "acl setuser * *",
		"acl getuser joe":               "acl getuser joe",
		"hello":                         "hello",
		"hello 3 AUTH joe x":            "hello 3 AUTH * *",
		"hello 3 auth auth x setname n": "hello 3 auth * * setname n",
		"hello 3 setname n auth joe":    "hello 3 setname n auth *",
		"config set requirepass x":      "config set requirepass *",
		"config set port 1 requirepass x maxclients 5": "config set port 1 requirepass * maxclients 5",
		"config set maxclients requirepass port":       "config set maxclients requirepass port",
		"get auth x":                                   "get auth x",
	} {
		var words [][]byte
		shown := strings.Fields(line)
		for _, word := range shown {
			words = append(words, []byte(word))
		}
		for i, secret := range table.Find(words).SecretWords(words, isSecretDirective) {
			if secret {
				shown[i] = "*"
			}
		}
		if got := strings.Join(shown, " "); got != want {
			t.Errorf("%s: shown as %s, want %s", line, got, want)
		}
	}
}

// TestKeys: which words are keys and what a command does with each; SET reads only with GET.
func TestKeys(t *testing.T) {
	table := NewTable()
	for line, want := range map[string]string{
		"get a":             "a:RO,access",
		"set a 1":           "a:OW,update",
		"set a GET":         "a:OW,update",
		"set a 1 nx get":    "a:RW,access,update",
		"mset a 1 b 2":      "a:OW,update b:OW,update",
		"rename a b":        "a:RW,access,delete b:OW,update",
		"object encoding a": "a:RO",
		"eval s 2 a b c":    "a:RW,access,update b:RW,access,update",
		"eval s 3 a b":      "",
		"eval s -1 a":       "",
		"ssubscribe a":      "",
		"ping a":            "",
	} {
		var words [][]byte
		for word := range strings.FieldsSeq(line) {
			words = append(words, []byte(word))
		}
		c := table.Find(words)
		var got []string
		first, end, step := c.KeyIndexes(words)
		for i := first; i < end; i += step {
			got = append(got, string(words[i])+":"+strings.Join(c.KeyAccess(len(got), words).Names(), ","))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %q, want %q", line, got, want)
		}
	}
}

// TestSenders: a command with keys is a limiter's unless its row names another sender.
func TestSenders(t *testing.T) {
	table := NewTable()
	for name, want := range map[string]bool{
		"cl.throttle": true, "get": true, "watch": true, "evalsha": true, "select": true, "script|load": true, "cl.assign": true,
		"cl.usage": false, "restore": false, "object|encoding": false, "config|get": false, "ssubscribe": false, "ping": false, "psync": false,
	} {
		if got := table.Named([]byte(name)).IsLimiting(); got != want {
			t.Errorf("%s: IsLimiting is %t, want %t", name, got, want)
		}
	}
}

// TestTraits holds every row to what the server assumes of its traits.
func TestTraits(t *testing.T) {
	for _, c := range All() {
		for rule, isBroken := range map[string]bool{
			"only a write must persist":                        c.Has(MustPersist) && !c.Has(Write),
			"Lengthens is for writes without DenyOOM":          c.Has(Lengthens) && (!c.Has(Write) || c.Has(DenyOOM)),
			"Harmless is for commands that use no keys":        c.Has(Harmless) && c.Has(Write|ReadOnly),
			"a library's decision is ours, and may lack room":  c.Has(LibraryDecision) && !(c.Has(Module) && c.Has(DenyOOM)),
			"ChangesModules needs Debug, which its gate tests": c.Action == ChangesModules && !c.Has(Debug),
			"MULTI and CLIENT's subcommands keep caching":      c.Has(KeepsCaching) != (c.Container == "client" || c.FullName() == "multi"),
		} {
			if isBroken {
				t.Errorf("%s breaks the rule that %s", c.FullName(), rule)
			}
		}
	}
}
