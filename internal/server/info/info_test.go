package info

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/internal/server/storage"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/resp"
)

// A fixture is a Source of fixed values, which notes the functions that are called.
type fixture struct {
	Source
	loop        stats.Published
	shard       stats.Shard
	connections Connections
	channels    Channels
	memory      Memory
	persistence storage.Status
	replication Replication
	called      map[string]bool
}

func newFixture(t *testing.T, lines ...string) *fixture {
	c := unittest.Config(t, lines...)
	f := &fixture{called: make(map[string]bool)}
	f.loop.Init(len(command.All()))
	f.Source = Source{
		Config:      func() *config.Config { return c },
		Clock:       unittest.Clock(),
		RunID:       "abc",
		Stats:       &stats.Registry{Loops: []*stats.Published{&f.loop}, Shards: []*stats.Shard{&f.shard}},
		MemoryWatch: new(process.MemoryWatch),
		Connections: func() Connections { f.called["Connections"] = true; return f.connections },
		Channels:    func() Channels { f.called["Channels"] = true; return f.channels },
		Memory:      func() Memory { f.called["Memory"] = true; return f.memory },
		Persistence: func() storage.Status { f.called["Persistence"] = true; return f.persistence },
		Replication: func() Replication { f.called["Replication"] = true; return f.replication },
	}
	return f
}

func (f *fixture) info(t *testing.T, sections string) string {
	t.Helper()
	text, err := strconv.Unquote(unittest.Reply(t, func(w *resp.Writer) { f.Info(unittest.Words("INFO "+sections), w) }))
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// expect checks that a section has the fields, in that order. Of "!name" it must have none.
func (f *fixture) expect(t *testing.T, section, fields string) {
	t.Helper()
	text := f.info(t, section)
	rest := strings.Split(text, "\r\n")
	for field := range strings.FieldsSeq(fields) {
		if name, absent := strings.CutPrefix(field, "!"); absent {
			if strings.Contains(text, "\n"+name+":") {
				t.Fatalf("%s is in:\n%s", name, text)
			}
			continue
		}
		i := slices.Index(rest, field)
		if i < 0 {
			t.Fatalf("%s is missing or out of order in:\n%s", field, text)
		}
		rest = rest[i+1:]
	}
}

func TestChoiceOfSections(t *testing.T) {
	const first = "Server Clients Memory Persistence Stats Replication CPU Modules "
	const usual, all = first + "Errorstats Cluster Keyspace", first + "Commandstats Errorstats Latencystats Cluster Keyspace"
	f, title := newFixture(t), regexp.MustCompile(`(?m)^# (\w+)\r$`)
	for words, want := range map[string]string{
		"": usual, "DEFAULT": usual, "all": all, "everything": all, "default latencystats commandstats": all,
		"keyspace CPU cpu": "CPU Keyspace", "unknown": "",
	} {
		var titles []string
		for _, match := range title.FindAllStringSubmatch(f.info(t, words), -1) {
			titles = append(titles, match[1])
		}
		if got := strings.Join(titles, " "); got != want {
			t.Errorf("INFO %s:\n got %s\nwant %s", words, got, want)
		}
	}
	if got := f.info(t, "cluster keyspace"); got != "# Cluster\r\ncluster_enabled:0\r\n\r\n# Keyspace\r\n" {
		t.Errorf("two sections: %q", got)
	}
}

func TestASectionCallsOnlyWhatItNeeds(t *testing.T) {
	for sections, want := range map[string]string{
		"server cpu modules commandstats errorstats latencystats cluster keyspace": "",

		"clients":     "Connections",
		"memory":      "Memory",
		"persistence": "Persistence Replication",
		"stats":       "Channels Connections Memory Replication",
		"replication": "Replication",
	} {
		f := newFixture(t)
		f.info(t, sections)
		if got := strings.Join(slices.Sorted(maps.Keys(f.called)), " "); got != want {
			t.Errorf("INFO %s calls %q, want %q", sections, got, want)
		}
	}
}
