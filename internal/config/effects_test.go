package config

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// TestPromises: a value that promises what cellserver does not do gets a line of its own and is neither kept nor shown,
// while the table's value asks for nothing. The last value of several counts.
func TestPromises(t *testing.T) {
	rows := []struct{ lines, name, value, warning string }{
		{"socket-mark-id 1", "socket-mark-id", "0", "socket-mark-id 1 is not implemented: sockets are not marked (CONFIG GET says 0)"},
		{"socket-mark-id 0", "socket-mark-id", "0", ""},
		{"socket-mark-id 1\nsocket-mark-id 0", "socket-mark-id", "0", ""},
		{"socket-mark-id 0\nsocket-mark-id 2", "socket-mark-id", "0", "socket-mark-id 2 is not implemented: "},
		{"maxmemory-clients 5%", "maxmemory-clients", "5%", ""},
		{"maxmemory-clients 0%", "maxmemory-clients", "0", ""},
		{"notify-keyspace-events KExgoT", "notify-keyspace-events", "gxKEoT", ""},
		{`tls-ciphersuites ""`, "tls-ciphersuites", "", ""},
		{"tls-ciphersuites TLS_AES_256_GCM_SHA384", "tls-ciphersuites", "", "tls-ciphersuites "},
		{"hide-user-data-from-log yes", "hide-user-data-from-log", "no", "hide-user-data-from-log yes is not implemented: "},
	}
	for _, row := range rows {
		c, err := load(t, row.lines)
		if err != nil {
			t.Errorf("%s: %v", row.lines, err)
			continue
		}
		told := strings.Join(c.Warnings, "; ")
		if got := value(t, c, row.name); got != row.value || !strings.HasPrefix(told, row.warning) || (told == "") != (row.warning == "") || len(c.Notes) > 0 {
			t.Errorf("%s: %s is %q, warnings %q, notes %q", row.lines, row.name, got, c.Warnings, c.Notes)
		}
	}
}

// TestMissingIsTold: one line names what is asked for and not implemented, another what cannot concern a rate limiter.
func TestMissingIsTold(t *testing.T) {
	c, err := load(t, "io-threads 4\nhash-max-listpack-entries 512\nrepl-diskless-sync-delay 3\nset-max-listpack-entries 9\nsearch-timeout 500\ntls-auth-clients-user off\nreplicaof no one\nhz 10\nio-threads 2")
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"2 directives are not implemented and have no effect: io-threads, repl-diskless-sync-delay",
		"4 directives do not concern a rate limiter and have no effect: hash-max-listpack-entries, set-max-listpack-entries, hz, search-timeout",
	}
	if !slices.Equal(c.Notes, want) || len(c.Warnings) > 0 {
		t.Errorf("notes %q, warnings %q", c.Notes, c.Warnings)
	}
}

// TestFormerDirectivesHaveNoEffect: a file that 1.1.0 obeyed still loads, and the log says so if it asks for anything.
func TestFormerDirectivesHaveNoEffect(t *testing.T) {
	for lines, want := range map[string]string{
		"aof-slack-percent 0\naof-timestamp-enabled no":    "",
		"aof-slack-percent 0.1\naof-timestamp-enabled yes": "2 directives are not implemented and have no effect: aof-slack-percent, aof-timestamp-enabled",
		"aof-slack-percent .50\nappendfsync always":        "1 directive is not implemented and has no effect: aof-slack-percent",
	} {
		c, err := load(t, lines)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(c.Notes, "; "); got != want || len(c.Warnings) > 0 {
			t.Errorf("%q: notes %q and warnings %q, want only %q", lines, got, c.Warnings, want)
		}
	}
}

// TestGet: CONFIG GET lists what Redis 7.0 lists, and returns everything else only by its name.
func TestGet(t *testing.T) {
	rows := []struct{ pattern, want string }{
		{"mastera*", "[{masterauth }]"},
		{"primaryauth", "[{primaryauth }]"},
		{"primary*", "[]"},
		{"watchdog-period", "[{watchdog-period 0}]"},
		{"watchdog-perio?", "[]"},
		{"set-max-listpack-value", "[{set-max-listpack-value 64}]"},
		{"set-max-listpack*", "[]"},
		{"slowlog-max-len", "[{slowlog-max-len 128}]"},
		{"*zset-max-ziplist-value", "[{zset-max-ziplist-value 64}]"},
		{"nosuch", "[]"},
	}
	c := Default()
	for _, row := range rows {
		if got := fmt.Sprint(c.Get(row.pattern)); got != row.want {
			t.Errorf("%s: %s", row.pattern, got)
		}
	}
}

// TestLaterDirectives: directives of later versions of Redis and Valkey are accepted, with those versions' values, and shown
// by name.
func TestLaterDirectives(t *testing.T) {
	content, err := os.ReadFile("testdata/later.conf")
	if err != nil {
		t.Fatal(err)
	}
	defaults := Default()
	for line := range strings.Lines(string(content)) {
		c, err := load(t, line)
		if err != nil {
			t.Error(err)
			continue
		}
		words, _ := splitLine(strings.TrimSpace(line))
		switch {
		case len(words) == 0:
		case isOfModule(words[0]):
			if want := "1 directive does not concern a rate limiter and has no effect: " + words[0]; strings.Join(c.Notes, "; ") != want {
				t.Errorf("%s: notes %q", words[0], c.Notes)
			}
		case len(c.Get(words[0])) != 1:
			t.Errorf("%s is not told by its name", words[0])
		case len(c.Notes)+len(c.Warnings) == 0 && find(words[0]).get(c) == find(words[0]).get(&defaults) && words[0] != "tls-auth-clients-user":
			t.Errorf("%s: has no effect, and nobody is told", words[0])
		}
	}
	for i := range later {
		if name := later[i].name; !strings.Contains(string(content), "\n"+name+" ") && name != "preload-file" && name != "close-on-replica-write" {
			t.Errorf("%s is not in the list", name)
		}
	}
}

func TestLaterLinesThatAskForNothingNew(t *testing.T) {
	c, err := load(t, "cluster-replica-no-failover yes\ncluster-replica-no-failover if-empty\nrole auditor ~* +@read\n")
	if err != nil {
		t.Fatal(err)
	}
	if c.ClusterReplicaNoFailover {
		t.Error("with if-empty a replica never takes over, want it to")
	}
	if notes := strings.Join(c.Notes, "; "); !strings.Contains(notes, "no effect: role") {
		t.Errorf("the notes are %q, want one on role", notes)
	}
}

func TestLaterValuesAreChecked(t *testing.T) {
	for _, line := range []string{"rdbcompression gzip", "repl-compression 23", "repl-compression gzip", "cluster-replica-no-failover maybe"} {
		if _, err := load(t, line); err == nil {
			t.Errorf("%q is accepted", line)
		}
	}
}
