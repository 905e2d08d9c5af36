package server

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/persistence"
)

// keyOn returns a key that begins with prefix and is in that shard.
func keyOn(s *Server, shard int, prefix string) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint(prefix, i); s.shards.OfKey([]byte(key)) == shard {
			return key
		}
	}
}

// apart returns a function that encodes lines in which <a> and <b> stand for keys of the first two shards.
func apart(s *Server, prefix string) func(lines ...string) string {
	keys := strings.NewReplacer("<a>", keyOn(s, 0, prefix+"a"), "<b>", keyOn(s, 1, prefix+"b"))
	return func(lines ...string) string {
		return encodeLines(strings.Split(keys.Replace(strings.Join(lines, "\n")), "\n")...)
	}
}

// Random pipelines get the same replies from any number of shards.
func TestTiedShardsAgreeWithOne(t *testing.T) {
	parallel(t)
	forms := []string{
		"MGET s# s#", "MGET s# s# s# s#", "MSET s# 1 s# 2", "MSETNX s# 3 s# 4", "DEL s# s#", "EXISTS s# s# s#", "RENAME s# s#",
		"COPY s# s# REPLACE", "MSET s# 1 s#", "INCR s#", "GET", "MULTI\nINCR s#\nCL.THROTTLE k# 99 1 60\nINCR s#\nEXEC",
		"MULTI\nINCR s#\nMGET s# s#\nEXEC", "MULTI\nINCR s#\nINCR s#\nDISCARD",
		"CL.THROTTLE k# 99 1 60", "CL.MTHROTTLE k# 99 1 60 1 k# 99 1 60 2", "CL.MTHROTTLE k# 99 1 60 1 w# SLIDING 40 60 1",
		"CL.MPROBE k# 99 1 60 1 k# 99 1 60 2", "CL.MTHROTTLE k# 99 1 60 1 k# x 1 60 1",
		"CL.CHECK u# api 1", "CL.MCHECK u# api 1 u# api 1", "CL.MCHECK u# api 1 r# 50/1h 1", "CL.ASSIGN u# BLOCK", "CL.UNASSIGN u# ALL",
		"CL.UNASSIGN u# ALL", "CL.RESERVE t# 60000 boss api 0 u1 api 1", "CL.SETTLE t# 60000 0 boss api 0 u1 api 2",
	}
	random := rand.New(rand.NewPCG(1, 2))
	var clients []*client
	at, withPolicies := time.Now(), policyFileWith(t, "api hour 100/1h\n")
	for _, shards := range []int{1, 2, 7} {
		clients = append(clients, dial(t, startFrozenServer(t, at, func(c *Config) {
			withPolicies(c)
			c.Shards = shards
		})))
	}
	for range 200 {
		var text string
		for range 1 + random.IntN(30) {
			text += forms[random.IntN(len(forms))] + "\n"
		}
		for strings.Contains(text, "#") {
			text = strings.Replace(text, "#", fmt.Sprint(random.IntN(8)), 1)
		}
		lines := strings.Split(strings.TrimSpace(text), "\n")
		for _, c := range clients {
			c.send(encodeLines(lines...))
		}
		for i := range lines {
			want := clients[0].reply()
			for _, c := range clients[1:] {
				if got := c.reply(); got != want {
					t.Fatalf("%q: %s, want %s", lines[:i+1], got, want)
				}
			}
		}
	}
}

// The second loop never steps aside here, so a call that waited for it would not end.
func TestCallsOnSeveralShardsShareATurnAndStopNoLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // in which no turn ends for its time
		s := stage{newStandingServer(t, 2).loops[0], t}
		s.server.loops[1].connections.Add(1000)
		aof, _ := withAOF(t, s.server)
		s.server.loops[1].drain()
		c, transport := s.join()
		with := apart(s.server, "")
		before := aof.Position()
		s.say(c, strings.Repeat(with("MSET <a> 1 <b> 2", "INCR <b>", "MULTI", "INCR <a>", "INCR <b>", "EXEC", "MGET <b> <a>",
			"MULTI", "MGET <a> <b>", "EXEC",
			"DEL <a> <b>", "CL.MTHROTTLE <a> 9 1 60 1 <b> 9 1 60 1", "CL.MCHECK {<a>} 9/1h 1 {<b>} 9/1h 1"), 8))
		s.turn()
		got := transport.got.String()
		if strings.Count(got, "*2\r\n:2\r\n:4\r\n*2\r\n$1\r\n4\r\n$1\r\n2\r\n+OK") != 8 || c.pending || aof.Position() != before+1 {
			t.Errorf("one turn has given the AOF %d batches, and answered %q", aof.Position()-before, got)
		}
		transport.got.Reset()
		s.say(c, with("WATCH <a> <b>", "MULTI", "DEL <a> <b>", "EXEC", "EXISTS <a> <b>"))
		s.rest()
		if got := transport.got.String(); got != "+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n:2\r\n:0\r\n" {
			t.Errorf("a transaction with WATCH got %q", got)
		}
	})
}

func TestTiedCallsAllocateNothing(t *testing.T) {
	s := newStandingServer(t, 2)
	input := apart(s, "")("CL.MTHROTTLE <a> 999999 1 60 1 <b> 999999 1 60 1", "CL.THROTTLE <b> 999999 1 60")
	conns := []*conn{s.newConn(&scripted{input: strings.Repeat(input, 16)})}
	runPass(s.loops[0], conns)
	if allocated := testing.AllocsPerRun(10, func() { runPass(s.loops[0], conns) }); allocated != 0 {
		t.Errorf("%v allocations in a pass", allocated)
	}
}

// Each transaction counts on two shards, so no client ever sees two different counts.
func TestTiedCallsAreAtomic(t *testing.T) {
	parallel(t)
	const rounds = 300
	s := startServer(t, func(c *Config) { c.Shards = 3 })
	with := apart(s, "")
	var running sync.WaitGroup
	for range 4 {
		c := dial(t, s)
		running.Go(func() {
			c.send(strings.Repeat(with("MULTI", "INCR <a>", "INCR <b>", "EXEC", "MGET <b> <a>"), rounds))
			for range 5 * rounds {
				if got := strings.Fields(strings.Trim(c.reply(), "[]")); len(got) == 2 && got[0] != got[1] {
					t.Errorf("the counts are %s", got)
					return
				}
			}
		})
	}
	running.Wait()
}

func TestTiedCallsReachReplicasAtOnce(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) { c.Shards, c.ReplPingReplicaPeriodSeconds = 2, 1000 })
	replica := newFakeReplica(t, s)
	replica.attach()
	dial(t, s).send(apart(s, "tied:")("MULTI", "INCR <a>", "INCR <b>", "EXEC"))
	var stream string
	for !strings.Contains(stream, "[EXEC]") {
		stream += replica.next()
	}
	if !fits("*[MULTI]*tied:a*tied:b*[EXEC]", stream) {
		t.Error(stream)
	}
}

// Wherever a crash cuts the AOF, a key on one shard comes back only with its partner on the other. That holds
// however much the batch writes, even if a later transaction of it is too large for a block.
func TestCrashLeavesTiedCallsWhole(t *testing.T) {
	const pairs, cuts = 40, 50
	synctest.Test(t, func(t *testing.T) {
		s := newStageOfTwo(t)
		_, dir := withAOF(t, s.server)
		s.server.loops[1].drain()
		c, _ := s.join()
		var input string
		for i := range pairs {
			input += apart(s.server, fmt.Sprint(i))("MULTI", "SETRANGE <a> 16000 x", "SETRANGE <b> 16000 x", "EXEC")
		}
		input += apart(s.server, fmt.Sprint(pairs))("MSET <a> 1 <b> 1", "MULTI")
		for i := range pairs {
			input += apart(s.server, fmt.Sprint("large", i))("SETRANGE <a> 16000 x")
		}
		s.say(c, input+encodeLines("EXEC"))
		s.rest()

		files, _ := filepath.Glob(filepath.Join(dir, "*.incr.aof"))
		written, err := os.Stat(slices.Max(files))
		if err != nil {
			t.Fatal(err)
		}
		place := persistence.Place{FS: s.server.store.Disk, Dir: dir, FileName: s.server.config().AppendFilename}
		options := persistence.LoadOptions{NowNanos: s.now, Databases: engine.Databases, TruncatedOK: true}
		for cut := int64(cuts); cut > 0; cut-- {
			if err := os.Truncate(slices.Max(files), written.Size()*cut/cuts); err != nil {
				t.Fatal(err)
			}
			loaded := &shard.Sink{Set: shard.New(1)}
			if _, err := persistence.LoadLog(place, options, loaded); err != nil {
				t.Fatal(err)
			}
			for i := range pairs + 1 {
				_, _, hasA := loaded.LookupString(0, []byte(keyOn(s.server, 0, fmt.Sprint(i, "a"))))
				_, _, hasB := loaded.LookupString(0, []byte(keyOn(s.server, 1, fmt.Sprint(i, "b"))))
				if hasA != hasB || cut == cuts && !hasA {
					t.Fatalf("%d of %d parts of the AOF have these keys of step %d: %t, %t", cut, cuts, i, hasA, hasB)
				}
			}
		}
	})
}

func TestTiedCallsAreWholeAtTheCap(t *testing.T) {
	parallel(t)
	s, c := startForRoom(t)
	known, other := keyOn(s, 0, "known"), keyOn(s, 1, "new")
	c.run("CL.THROTTLE " + known + " 9 1 86400")
	causeShortage(t, s, c, engine.ForNewKeys)
	expectNoEffect(t, c, lines(fmt.Sprintf(`
		CL.MTHROTTLE %[1]s 9 1 86400 1 %[2]s 9 1 86400 1
		CL.MTHROTTLE %[2]s 9 1 86400 1 %[1]s 9 1 86400 1
		MSET %[1]s 1 %[2]s 1`, known, other))...)
}
