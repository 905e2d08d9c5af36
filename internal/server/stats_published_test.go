package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/server/observe"
)

// TestNothingStopsForFigures: commands that only report counters, or ask which clients there are, are answered while no shard can be
// taken.
func TestNothingStopsForFigures(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) { c.Shards = 4 })
	c, other := dial(t, s), dial(t, s)
	c.run("CL.THROTTLE k 15 30 60")
	id := other.run("CLIENT ID")
	release := make(chan struct{})
	defer close(release)
	s.loops[3].post(&envelope{Deliver: func(*loop) { <-release }}) // it has no connection, and does not step aside
	dialogue{
		{"INFO everything", `"*throttle_allowed:1\r*db0:keys=1,*"`},
		{"MEMORY STATS", "[*keys.count*]"},
		{"LATENCY HISTOGRAM cl.throttle", `["cl.throttle" ["calls" 1 *]]`},
		{"CLIENT TRACKING ON REDIRECT " + id, "OK"},
		{"CLIENT TRACKING ON REDIRECT 1000", "-ERR The client ID you want redirect to does not exist"},
		{"CONFIG RESETSTAT", "OK"},
		{"INFO everything", `"*throttle_allowed:0\r*db0:keys=1,*"`},
	}.run(t, c)
}

// TestRepliesArePublished: after a reply, INFO on any other connection has counted the command, whichever loops serve them.
func TestRepliesArePublished(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		s := startServer(t, configure)
		var clients []*client
		for range 5 {
			clients = append(clients, dial(t, s))
		}
		for i := 1; i <= 200; i++ {
			actor, reader := clients[i%5], clients[i*3%5]
			actor.run(fmt.Sprintf("CL.THROTTLE k%d 15 1 3600", i))
			actor.run("ECHO x")
			actor.run("GET")
			all := reader.run("INFO everything")
			for _, want := range []string{"throttle_allowed:%d\\r", "cmdstat_cl.throttle:calls=%d,", "cmdstat_echo:calls=%d,", "errorstat_ERR:count=%d\\r", "db0:keys=%d,"} {
				if want = fmt.Sprintf(want, i); !strings.Contains(all, want) {
					t.Fatalf("no %s in %s", want, all)
				}
			}
		}
	})
}

// TestStepsSeeThemselves: INFO in a transaction or a script has counted the commands before it in the same step.
func TestStepsSeeThemselves(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		c := dial(t, startServer(t, configure))
		c.send(encode("ECHO", "x") + encode("MULTI") + encode("CL.THROTTLE", "a", "15", "30", "60") + encode("INFO", "everything") + encode("EXEC"))
		c.expectReplies("before", `"x" OK QUEUED QUEUED`)
		if got := c.reply(); !fits(`[[*] "*throttle_allowed:1\r*cmdstat_cl.throttle:calls=1,*cmdstat_echo:calls=1,*db0:keys=1,*"]`, got) {
			t.Error("EXEC", got)
		}
		c.send(encode("ECHO", "x") + encode("EVAL", "redis.call('cl.throttle', 'b', 15, 30, 60) return redis.call('info', 'everything')", "0"))
		c.reply()
		if got := c.reply(); !fits(`"*number_of_cached_scripts:1\r*throttle_allowed:2\r*cmdstat_cl.throttle:calls=2,*cmdstat_echo:calls=2,*db0:keys=2,*"`, got) {
			t.Error("EVAL", got)
		}
	})
}

// TestSurvey: a round over many connections takes several ticks and meets each that stays, whatever others do.
func TestSurvey(t *testing.T) {
	parallel(t)
	var s survey
	conns := make([]*conn, 3*surveyedAtOnce)
	for i := range conns {
		conns[i] = &conn{input: input{in: make([]byte, i)}, schedule: schedule{waiting: true}}
		s.add(conns[i])
	}
	for _, want := range []bool{false, false, true} {
		sum, ended := s.goOn()
		if ended != want || ended && (sum.Waiting != len(conns) || sum.LongestInput != len(conns)-1) {
			t.Fatalf("ended: %v, with %+v", ended, sum)
		}
	}
	s.goOn()
	for _, c := range conns[1:] {
		s.remove(c)
		s.remove(c) // again, which changes nothing
	}
	s.goOn()
	if sum, ended := s.goOn(); !ended || sum.Waiting != 1 || s.conns[0] != conns[0] {
		t.Errorf("%+v of %d", sum, len(s.conns))
	}
}

// BenchmarkPublish measures what publishing adds to a batch: "published" less "counted".
func BenchmarkPublish(b *testing.B) {
	l, _ := newScriptedLoop(b, 0, 0, 1)
	record := observe.NewRecord(len(command.All()))
	for name, publish := range map[string]func(){
		"counted":   func() { record.Settle(&l.tally, l.now) },
		"published": func() { l.publish(); l.shard.Publish(l.now) },
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				l.book(l.server.commands.named([]byte("cl.throttle")), 16, 1600)
				publish()
			}
		})
	}
}
