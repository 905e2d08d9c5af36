package storage

import (
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/shard"
)

// TestSystemdGivesTime: while a long load or snapshot gets on, systemd is asked not to end the server by force.
func TestSystemdGivesTime(t *testing.T) {
	nextMessage := unittest.Systemd(t)
	c := unittest.Config(t, "supervised auto")
	log, _ := unittest.Log(t)
	s := New(Options{
		Config: func() *config.Config { return c }, Log: log, Clock: unittest.Clock(), Shards: shard.New(1),
		Closing: func() error { return nil },
	})
	load := newLoad(s)
	load.told = load.told.Add(-process.TellEvery)
	for range 2 { // the second time is too early
		if err := load.progress(3<<20, 5<<20); err != nil {
			t.Fatal(err)
		}
	}
	if got := nextMessage(); got != "STATUS=Loading: 3 of 5 MB\nEXTEND_TIMEOUT_USEC=60000000\n" {
		t.Errorf("during a load: %q", got)
	}
	use, pieces := s.askingForTime(directly), 0
	for _, pause := range []time.Duration{0, process.TellEvery, 0} {
		time.Sleep(pause)
		if err := use(0, func() { pieces++ }); err != nil || pieces == 0 {
			t.Fatal(err, pieces)
		}
	}
	if got := nextMessage(); got != process.NeedsTime || pieces != 3 {
		t.Errorf("during a snapshot: %q, %d pieces", got, pieces)
	}
}
