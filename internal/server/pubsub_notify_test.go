package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/realredis"
)

// eventsOf runs commands, and returns after each the events that it caused, as "channel payload".
func eventsOf(t *testing.T, commands, subscriber *client, lines []string) (all []string) {
	t.Helper()
	if got := subscriber.run("PSUBSCRIBE __key* mark"); got != `["psubscribe" "__key*" 1]` {
		t.Fatal(got)
	}
	subscriber.reply()
	for _, line := range lines {
		all = append(all, line)
		commands.run(line)
		commands.run("PUBLISH mark .")
		for {
			words := strings.Fields(strings.Trim(subscriber.reply(), "[]"))
			if words[2] == `"mark"` {
				break
			}
			all = append(all, "    "+words[2]+" "+words[3])
		}
	}
	return all
}

// TestEventsAsRedis: commands on keys cause the events that they cause in Redis, in its order.
func TestEventsAsRedis(t *testing.T) {
	realredis.NeedReference(t)
	parallel(t)
	now := time.Now()
	tat := fmt.Sprint(now.Add(100 * time.Second).UnixNano())
	lines := []string{
		"SET a TAT EX 100", "SET a TAT PX 100000", "SET a TAT", "SET a TAT NX", "SETNX a TAT", "SETNX b TAT", "SETEX c 100 TAT", "PSETEX c 100000 TAT",
		"GETSET c TAT", "MSET d TAT e TAT", "MSETNX d TAT f TAT", "MSETNX f TAT g TAT", "RENAME a a2", "RENAMENX a2 a3", "RENAMENX a3 b", "RENAME none x",
		"COPY a3 a4", "MOVE a4 1", "EXPIRE b 100", "EXPIREAT b 1", "PEXPIRE c -1", "EXPIRE none 5", "GETEX d PX 100000", "GETEX d EXAT 1", "GETDEL e",
		"DEL f none g", "UNLINK a3", "GET a", "SET a TAT", "SELECT 1", "DEL a4", "FLUSHALL",
	}
	for i := range lines {
		lines[i] = strings.ReplaceAll(lines[i], "TAT", tat)
	}
	for _, letters := range []string{"KEAn", "Eg", "K$"} {
		theirs := realredis.Start(t, "--notify-keyspace-events", letters)
		s := startFrozenServer(t, now, func(c *Config) { c.NotifyKeyspaceEvents, c.Shards = strings.Replace(letters, "KEAn", "AKEn", 1), 2 })
		want := eventsOf(t, dialTo(t, "tcp", theirs.Address), dialTo(t, "tcp", theirs.Address), lines)
		got := eventsOf(t, dial(t, s), dial(t, s), lines)
		if !slices.Equal(got, want) {
			t.Errorf("%s: the events are\n%s\nwant\n%s", letters, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
}

// TestEventsOfLimits: CL.THROTTLE tells of new keys only. Keys that expire and keys that are evicted are told too. When the events are
// turned off nothing is.
func TestEventsOfLimits(t *testing.T) {
	parallel(t)
	s := startRealTimeServer(t, func(c *Config) { c.Shards = 2 })
	c, subscriber := dial(t, s), dial(t, s)
	subscriber.run("PSUBSCRIBE __key*")
	expect := func(events ...string) {
		t.Helper()
		for _, event := range events {
			if got := subscriber.reply(); got != `["pmessage" "__key*" `+event+`]` {
				t.Errorf("%s, want %s", got, event)
			}
		}
	}
	c.run("CL.THROTTLE before 5 1 3600")
	c.run("MULTI")
	c.run("CONFIG SET notify-keyspace-events Exen")
	if got := c.run("EXEC"); got != "[OK]" {
		t.Error(got)
	}
	c.run("DEL before")
	c.send(strings.Repeat(encode("CL.PTHROTTLE", "k", "5", "1", "50"), 2)) // together, so that the key outlives the first
	c.reply()
	c.reply()
	expect(`"__keyevent@0__:new" "k"`, `"__keyevent@0__:expired" "k"`)
	c.run("CL.THROTTLE v 5 1 3600")
	c.run("CONFIG SET maxmemory-policy volatile-ttl maxmemory 1")
	expect(`"__keyevent@0__:new" "v"`, `"__keyevent@0__:evicted" "v"`)
	c.run(`CONFIG SET maxmemory 0`)
	c.do("CONFIG", "SET", "notify-keyspace-events", "")
	c.run("CL.THROTTLE w 5 1 3600")
	if got := c.run("PUBLISH __key: end"); got != "1" {
		t.Error(got)
	}
	expect(`"__key:" "end"`)
}

// TestDeniedAreTold: subscribers hear of refused calls: how many there were, whose the last was, and no more than they can bear.
func TestDeniedAreTold(t *testing.T) {
	parallel(t)
	s := startRealTimeServer(t, func(c *Config) { c.NotifyDenied, c.Shards = "sample", 4 })
	c, subscriber := dial(t, s), dial(t, s)
	subscriber.run("SUBSCRIBE __cell@0__:denied")
	c.run("CL.THROTTLE k 0 1 3600")
	c.run("CL.THROTTLE k 0 1 3600")
	c.run("CL.THROTTLE k 0 1 3600 0")
	if got := subscriber.reply(); got != `["message" "__cell@0__:denied" "1 k"]` {
		t.Error(got)
	}
	const flood = 20_000
	for range flood / 100 {
		c.send(strings.Repeat(encode("CL.THROTTLE", "k", "0", "1", "3600"), 100))
		for range 100 {
			c.reply()
		}
	}
	c.run("CL.THROTTLE last 0 1 3600 2")
	told, messages := 0, 0
	for hasLast := false; !hasLast || told <= flood; messages++ { // shards publish in any order
		count, key := 0, ""
		text := strings.TrimSuffix(strings.TrimPrefix(subscriber.reply(), `["message" "__cell@0__:denied" "`), `"]`)
		if _, err := fmt.Sscan(text, &count, &key); err != nil {
			t.Fatal(text, err)
		}
		told += count
		hasLast = hasLast || key == "last"
	}
	if told != flood+1 || messages > flood/10 {
		t.Errorf("%d messages told of %d", messages, told)
	}
}

// TestLastDeniedAreTold: each shard publishes the end of a burst, also one whose loop rests.
func TestLastDeniedAreTold(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		s := startRealTimeServer(t, func(c *Config) { c.NotifyDenied, c.Shards = "sample", 4 })
		c, subscriber := dial(t, s), dial(t, s)
		subscriber.run("SUBSCRIBE __cell@1__:denied")
		c.run("SELECT 1")
		time.Sleep(3 * restAfter)
		const calls = 1000
		for i := range calls {
			c.do("CL.THROTTLE", fmt.Sprint(i), "0", "1", "3600", "2")
		}
		told, since := 0, time.Now()
		for told < calls {
			count := 0
			if _, err := fmt.Sscan(subscriber.read().Elements[2].Text, &count); err != nil {
				t.Fatal(err)
			}
			told += count
		}
		if told != calls || time.Since(since) > time.Second {
			t.Errorf("%d of %d refusals were published after %v", told, calls, time.Since(since))
		}
	})
}

// TestEventsAreLost: while many messages are on their way, events are counted and not sent, and the limiter goes on.
func TestEventsAreLost(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) { c.NotifyKeyspaceEvents = "En" })
	c, subscriber := dial(t, s), dial(t, s)
	subscriber.run("SUBSCRIBE __keyevent@0__:new")
	s.loops[0].undelivered.Add(maxUndelivered + 1)
	if got := c.run("CL.THROTTLE lost 5 1 3600"); got != "[0 6 5 -1 3600]" {
		t.Error(got)
	}
	s.loops[0].undelivered.Add(-maxUndelivered - 1)
	c.run("CL.THROTTLE told 5 1 3600")
	if got := subscriber.reply(); got != `["message" "__keyevent@0__:new" "told"]` || s.pubsub.lost.Load() != 1 {
		t.Errorf("%s, and %d were lost", got, s.pubsub.lost.Load())
	}
}
