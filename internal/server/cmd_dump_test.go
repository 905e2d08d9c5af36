package server

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/persistence"
)

// TestDumpAndRestore moves a key to another name and database, over shards, and refuses what Redis refuses.
func TestDumpAndRestore(t *testing.T) {
	parallel(t)
	const hour = int64(time.Hour / time.Millisecond)
	// RESTORE compares its relative TTL with the TAT, so the clock must stand still.
	now := time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC)
	tatNanos := now.Add(time.Hour).UnixNano()
	tat, ttl, at := strconv.FormatInt(tatNanos, 10), strconv.FormatInt(hour, 10), strconv.FormatInt(tatNanos/clock.NanosPerMilli, 10)
	other := string(persistence.AppendPayload(nil, 42))
	list, err := strconv.Unquote(`"\x12\x01\x02\n\n\x00\x00\x00\x01\x00\x81a\x02\xff\n\x00\t\xb9\xed\xf5\x94\xde\xd9\x95"`) // what Redis returns for RPUSH l a
	if err != nil {
		t.Fatal(err)
	}
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		c := dial(t, startFrozenServer(t, now, func(c *Config) { configure(c); c.LimitsOnly = true }))
		c.run("SET a " + tat)
		payload, err := strconv.Unquote(c.run("DUMP a"))
		if err != nil {
			t.Fatal(err)
		}
		if want := "\x00" + string(rune(len(tat))) + tat + "\x0a\x00"; !strings.HasPrefix(payload, want) || len(payload) != len(want)+8 {
			t.Errorf("DUMP is %q, want %q and a checksum", payload, want)
		}
		damaged := payload[:len(payload)-1] + string([]byte{^payload[len(payload)-1]})
		for _, step := range []struct {
			words []string
			want  string
		}{
			{[]string{"DUMP", "none"}, "nil"},
			{[]string{"RESTORE", "b", ttl, other}, "-ERR the value is not a TAT: a limiter key holds *"},
			{[]string{"RESTORE", "b", "0", other}, "-ERR the value is not a TAT: a limiter key holds *"},
			{[]string{"RESTORE", "b", ttl, list}, "-ERR the value is not a TAT: a limiter key holds *"},
			{[]string{"RESTORE", "b", "0", payload}, "-ERR the value is not a TAT: a limiter key has an expiry, *"},
			{[]string{"RESTORE", "b", "0", payload, "ABSTTL"}, "-ERR the value is not a TAT: a limiter key has an expiry, *"},
			{[]string{"RESTORE", "b", "5000", payload}, "-ERR the value is not a TAT: a limiter key expires when *"},
			{[]string{"RESTORE", "b", "9223372036854775807", payload}, "-ERR the value is not a TAT: a limiter key expires when *"},
			{[]string{"RESTORE", "b", at + "000", payload, "ABSTTL"}, "-ERR the value is not a TAT: a limiter key expires when *"},
			{[]string{"EXISTS", "b"}, "0"},
			{[]string{"RESTORE", "b", ttl, payload}, "OK"},
			{[]string{"GET", "b"}, fmt.Sprintf("%q", tat)},
			{[]string{"RESTORE", "b", "5", other, "REPLACE", "ABSTTL"}, "OK"}, // has expired, whatever it is
			{[]string{"EXISTS", "b"}, "0"},
			{[]string{"RESTORE", "b", "5", list, "ABSTTL"}, "OK"},
			{[]string{"RESTORE", "a", "0", payload}, "-BUSYKEY Target key name already exists."},
			{[]string{"RESTORE", "b", "0", damaged}, "-ERR DUMP payload version or checksum are wrong"},
			{[]string{"RESTORE", "b", "-1", payload}, "-ERR Invalid TTL value, must be >= 0"},
			{[]string{"RESTORE", "b", "x", payload}, "-ERR value is not an integer or out of range"},
			{[]string{"RESTORE", "b", "0", payload, "IDLETIME", "-1"}, "-ERR Invalid IDLETIME value, must be >= 0"},
			{[]string{"RESTORE", "b", "0", payload, "FREQ", "256"}, "-ERR Invalid FREQ value, must be >= 0 and <= 255"},
			{[]string{"RESTORE", "b", "0", payload, "FREQ"}, "-ERR syntax error"},
			{[]string{"RESTORE", "b", at, payload, "FREQ", "255", "IDLETIME", "0", "ABSTTL"}, "OK"},
			{[]string{"GET", "b"}, fmt.Sprintf("%q", tat)},
			{[]string{"CL.THROTTLE", "a", "15", "30", "60", "0"}, "*"},
			{[]string{"SET", "a", strconv.FormatInt(now.Add(time.Minute).UnixNano(), 10)}, "OK"},
			{[]string{"RESTORE", "a", ttl, payload, "REPLACE"}, "OK"},
			{[]string{"GET", "a"}, fmt.Sprintf("%q", tat)},
		} {
			if got := c.do(step.words...); !fits(step.want, got) {
				t.Errorf("%q: got %s, want %s", step.words, got, step.want)
			}
		}
	})
}

// TestMigrateFromRedis: with limits-only, MIGRATE moves limiter keys here and nothing else; a refused key stays where it was.
func TestMigrateFromRedis(t *testing.T) {
	parallel(t)
	source := realredis.Start(t)
	s := startRealTimeServer(t, func(c *Config) { c.LimitsOnly = true }) // Redis counts the TTL from the real time
	port := strconv.Itoa(s.config().Port)
	redis, c := dialTo(t, "tcp", source.Address), dial(t, s)
	tat := time.Now().Add(time.Hour).UnixNano()
	migrate := func(key string) string { return redis.do("MIGRATE", "127.0.0.1", port, key, "0", "5000") }
	redis.do("SET", "limit", fmt.Sprint(tat), "PXAT", fmt.Sprint(tat/clock.NanosPerMilli))
	var got string
	// Redis sends a relative TTL, so a key that is a second on its way is rightly refused, and stays.
	eventually(t, "MIGRATE succeeds, or fails in time", func() bool {
		began := time.Now()
		got = migrate("limit")
		return got == "OK" || time.Since(began) < 900*time.Millisecond
	})
	if got != "OK" || redis.do("EXISTS", "limit") != "0" || c.do("GET", "limit") != fmt.Sprintf("%q", fmt.Sprint(tat)) {
		t.Error("a limit:", got)
	}
	for _, words := range [][]string{{"visits", "42"}, {"lock", "1", "EX", "60"}, {"stamp", fmt.Sprint(tat)}, {"seen", fmt.Sprint(tat), "EX", "60"}} {
		redis.do(append([]string{"SET"}, words...)...)
		got := migrate(words[0])
		if !strings.Contains(got, "the value is not a TAT: a limiter key ") || redis.do("EXISTS", words[0]) != "1" || c.do("EXISTS", words[0]) != "0" {
			t.Errorf("%q: %s", words, got)
		}
	}
}

// TestMigrateToOthers: MIGRATE moves keys from any database to another cellserver or a Redis, and answers as Redis does.
func TestMigrateToOthers(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		c := dial(t, startServer(t, configure))
		c.expect("SELECT 3", "OK")
		for _, target := range []string{fmt.Sprint("127.0.0.1:", startServer(t, configure).config().Port), realredis.Start(t).Address} {
			other := dialTo(t, "tcp", target)
			other.expect("SELECT 5", "OK")
			address := strings.Replace(target, ":", " ", 1)
			dialogue{{"CL.THROTTLE a 9 1 3600 4", "[0 10 6 -1 14400]"}, {"CL.THROTTLE b 9 1 3600", "[0 10 9 -1 3600]"}}.run(t, c)
			a, b := c.run("GET a"), c.run("GET b")
			const refused = "-ERR Target instance replied with error: "
			for _, step := range []struct{ words, want string }{
				{"none 5 1000", "NOKEY"},
				{" 5 1000 KEYS", "NOKEY"},
				{"a 99 1000", refused + "ERR DB index is out of range"},
				{"a 5 1000 AUTH2 nobody x", refused + "WRONGPASS invalid username-password pair or user is disabled."},
				{"a 5 1000 AUTH", "-ERR syntax error"},
				{"a 5 1000 KEYS a", "-ERR When using MIGRATE KEYS option, the key argument must be set to the empty string"},
				{" 5 1000 COPY KEYS a b none", "OK"},
				{"a 5 1000", refused + "BUSYKEY Target key name already exists."},
				{" 5 1000 REPLACE KEYS a b", "OK"},
				{"a 5 1000", "NOKEY"},
			} {
				if got := c.do(strings.Split("MIGRATE "+address+" "+step.words, " ")...); got != step.want {
					t.Errorf("%s: got %s, want %s", step.words, got, step.want)
				}
			}
			dialogue{{"GET a", a}, {"GET b", b}, {"CONFIG SET requirepass secret", "OK"}}.run(t, other)
			dialogue{
				{"CL.THROTTLE c 9 1 3600", "[0 10 9 -1 3600]"},
				{"MIGRATE " + address + " c 6 1000", refused + "NOAUTH Authentication required."},
				{"MIGRATE " + address + " c 6 1000 AUTH secret", "OK"},
				{"CL.THROTTLE c 9 1 3600", "[0 10 9 -1 3600]"},
				{"MIGRATE " + address + " c 6 1000 REPLACE AUTH2 default secret", "OK"},
				{"EXISTS c", "0"},
				{"MULTI", "OK"}, {"MIGRATE " + address + " a 0 1000", "QUEUED"}, {"EXEC", "[-ERR This command is not possible within a transaction or a script]"},
			}.run(t, c)
		}
	})
}

// TestMigrateWhileCalled: a key that is called while it is on its way is sent again, so no call is forgotten.
func TestMigrateWhileCalled(t *testing.T) {
	parallel(t)
	s := startServer(t, nil)
	c, caller := dial(t, s), dial(t, s)
	c.expect("CL.THROTTLE k 9 1 3600", "[0 10 9 -1 3600]")
	target, err := listenOnLoopback(t)
	if err != nil {
		t.Fatal(err)
	}
	defer target.Close()
	_, port, _ := net.SplitHostPort(target.Addr().String())
	c.send(encode("MIGRATE", "127.0.0.1", port, "k", "0", "10000"))
	conn, err := target.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	received := newClient(t, conn)
	first := received.reply()
	dialogue{{"CL.THROTTLE k 9 1 3600", "[0 10 8 -1 *]"}}.run(t, caller)
	tat := caller.run("GET k")
	received.send("+OK\r\n")
	if second := received.reply(); second == first || !strings.Contains(second, strings.Trim(tat, `"`)) || !strings.Contains(second, "REPLACE") {
		t.Errorf("first %s, then %s; the TAT is %s", first, second, tat)
	}
	received.send("+OK\r\n")
	c.expectReplies("MIGRATE", "OK")
	c.expect("EXISTS k", "0")
}
