package server

import (
	"fmt"
	"strings"
	"testing"
)

// How much of a command SLOWLOG keeps.
const (
	slowlogWords     = 32
	slowlogWordBytes = 128
)

// logEverything has SLOWLOG keep all commands.
func logEverything(configure func(*Config)) func(*Config) {
	return func(c *Config) {
		configure(c)
		c.SlowlogLogSlowerThanMicros = 0
	}
}

// TestSlowlog: entries are as Redis's, newest first; secrets are not in them.
func TestSlowlog(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		c := dial(t, startServer(t, logEverything(configure)))
		c.run("CLIENT SETNAME me")
		for command, want := range map[string]string{
			"CL.THROTTLE k +5 1 60":                   `["cl.throttle" "k" "5" "1" "60" "1"]`,
			"CL.THROTTLE k x 1 60":                    `["cl.throttle" "k"]`,
			"CL.PDEBIT k window 1 60 2":               `["cl.pdebit" "k" "WINDOW" "1" "60" "2"]`,
			"CL.MPROBE a 1 2 3 4 b 1 2 3 4":           `["CL.MPROBE" "a" "1" "2" "3" "4" "b" "1" "2" "3" "4"]`,
			"CL.MTHROTTLE {t}a 1 2 3 4 {t}b 1 2 3 04": `["cl.mthrottle" "{t}a" "1" "2" "3" "4" "{t}b" "1" "2" "3" "4"]`,
			"GET k":                                  `["GET" "k"]`,
			"MGET a b c d e f":                       `["MGET" "a" "b" "c" "d" "e" "f"]`,
			"ECHO hello":                             `["ECHO" "hello"]`,
			"AUTH joe secret":                        `["AUTH" "(redacted)" "(redacted)"]`,
			"HELLO 2 SETNAME me AUTH default secret": `["HELLO" "2" "SETNAME" "me" "AUTH" "(redacted)" "(redacted)"]`,
			"GET " + strings.Repeat("x", slowlogWordBytes):         `["GET" "` + strings.Repeat("x", slowlogWordBytes) + `"]`,
			"GET " + strings.Repeat("x", slowlogWordBytes+1):       `["GET" "` + strings.Repeat("x", slowlogWordBytes) + `... (1 more bytes)"]`,
			"EXISTS" + strings.Repeat(" k", slowlogWords-1):        `["EXISTS"` + strings.Repeat(` "k"`, slowlogWords-1) + `]`,
			"EXISTS" + strings.Repeat(" k", slowlogWords-1) + " k": `["EXISTS"` + strings.Repeat(` "k"`, slowlogWords-2) + ` "... (2 more arguments)"]`,
		} {
			c.run(command)
			got := c.run("SLOWLOG GET 1")
			if !fits(`[[* * * `+want+` "127.0.0.1:*" "me"]]`, got) {
				t.Errorf("%.50s: got %s, want %s", command, got, want)
			}
			c.run("SLOWLOG RESET")
		}
		c.do("EVAL", "redis.call('get', 'k')", "0")
		if got := c.run("SLOWLOG GET 2"); !fits(`[[* ["EVAL" *] "127.0.0.1:*" "me"] [* ["get" "k"] "127.0.0.1:*" "me"]]`, got) {
			t.Error(got)
		}
		c.run("SLOWLOG RESET")
		c.run("GET")
		c.run("FOO")
		if got := c.run("SLOWLOG LEN"); got != "1" { // SLOWLOG RESET only: what is turned down takes no time
			t.Error("SLOWLOG LEN", got)
		}
	})
}

func TestSlowlogMaxLen(t *testing.T) {
	parallel(t)
	c := dial(t, startServer(t, logEverything(func(c *Config) { c.SlowlogMaxLen = 3 })))
	for i := range 10 {
		c.run(fmt.Sprint("ECHO ", i))
	}
	if got := c.run("SLOWLOG LEN"); got != "3" {
		t.Error("SLOWLOG LEN", got)
	}
	if got := c.run("SLOWLOG GET -1"); !fits(`[[10 * ["SLOWLOG" "LEN"] *] [9 * ["ECHO" "9"] *] [8 * ["ECHO" "8"] *]]`, got) {
		t.Error("SLOWLOG GET", got)
	}
}

func TestRedacted(t *testing.T) {
	parallel(t)
	commands := newOperations(&Config{})
	for line, want := range map[string]string{
		"acl setuser joe >x":                           "acl setuser (redacted) (redacted)",
		"config set maxclients 5 REQUIREPASS x port 1": "config set maxclients 5 REQUIREPASS (redacted) port 1",
		"auth x":     "auth (redacted)",
		"hello":      "hello",
		"get auth x": "get auth x",
	} {
		var words [][]byte
		for word := range strings.FieldsSeq(line) {
			words = append(words, []byte(word))
		}
		var got []string
		for _, word := range redacted(commands.find(words), words) {
			got = append(got, string(word))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %s", line, got)
		}
	}
}
