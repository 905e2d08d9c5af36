package server

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

func encodeLines(lines ...string) (pipeline string) {
	for _, line := range lines {
		pipeline += encode(strings.Fields(line)...)
	}
	return pipeline
}

// Random pipelines get the same replies and statistics as they do inline.
func TestShortTransactionsAgreeWithGeneralPath(t *testing.T) {
	parallel(t)
	queued := slices.Concat(usualForms, slices.Repeat([]string{"CL.CHECK u api 1", "CL.THROTTLE {u}7 999 1 60"}, 6),
		[]string{"CL.THROTTLE a 15 0 600", "CL.THROTTLE a", "CL.CHECK u nothing 1", "EXISTS a", "MULTI", "DISCARD"},
		slices.Repeat([]string{"INCR {u}n", "EXPIRE {u}n 60", "GET {u}n", "PTTL {u}n", "SET {u}n 5 NX", "INCR a", "SET {u}n x PX 0", "GET"}, 3),
		[]string{"DEL {u}n", "MGET {u}n a", "MSET {u}n 1 {u}m 2", "MSET {u}n 1 b", "RENAME {u}n {u}m", "OBJECT ENCODING {u}n", "CL.TAKE {u}7 999 1 60 1", "CL.USAGE u"})
	between := []string{
		"WATCH {u}7", "CL.THROTTLE {u}7 999 1 60", "DEL a", "CL.ASSIGN u BLOCK", "CL.UNASSIGN u ALL", "SELECT 2", "EXEC", "FLUSHALL",
		"AUTH app x", "AUTH nomulti x", "AUTH noexec x", "AUTH noincr x", "RESET", "RESET", "RESET", "RESET",
	}
	random := rand.New(rand.NewPCG(1, 2))
	script := []string{
		"CLUSTER ADDSLOTSRANGE 0 15000", "ACL SETUSER app on nopass ~{u}* +@all",
		"ACL SETUSER nomulti on nopass ~* +@all -multi", "ACL SETUSER noexec on nopass ~* +@all -exec",
		"ACL SETUSER noincr on nopass ~* +@all -incr",
	}
	for range 400 {
		for range random.IntN(3) {
			script = append(script, between[random.IntN(len(between))])
		}
		script = append(script, "multi")
		for range random.IntN(4) {
			script = append(script, queued[random.IntN(len(queued))])
		}
		script = append(script, "EXEC")
	}
	for _, calls := range []int{batchCalls - 1, batchCalls, batchCalls + 1} {
		script = slices.Concat(script, []string{"RESET", "MULTI"}, slices.Repeat([]string{"CL.THROTTLE {u}7 999 1 60"}, calls), []string{"EXEC"})
	}
	expectSameAsInline(t, script)
}

// expectSameAsInline sends pipelines to one server as arrays, and to another inline, which takes the general path.
func expectSameAsInline(t *testing.T, script []string) {
	policies := filepath.Join(t.TempDir(), "policies")
	if err := os.WriteFile(policies, []byte("api minute 30/1m\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	script = append(script, "INFO commandstats errorstats")
	times := regexp.MustCompile(`usec\w*=[\d.]+`)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		for _, mode := range []func(*Config){func(*Config) {}, inCluster} {
			at := time.Now()
			start := func() *client {
				return dial(t, startFrozenServer(t, at, func(c *Config) {
					configure(c)
					mode(c)
					c.PolicyFile = policies
				}))
			}
			short, general := start(), start()
			for lines := range slices.Chunk(script, 300) {
				short.send(encodeLines(lines...))
				general.send(strings.Join(lines, "\r\n") + "\r\n")
				for i := range lines {
					if got, want := times.ReplaceAllString(short.reply(), ""), times.ReplaceAllString(general.reply(), ""); got != want {
						t.Fatalf("%q: %s, want %s", lines[max(0, i-8):i+1], got, want)
					}
				}
			}
		}
	})
}

// Only a whole transaction joins the batch, and one that is cut anywhere counts once.
func TestShortTransactionInPieces(t *testing.T) {
	input := encodeLines("MULTI", "CL.THROTTLE k 9 1 3600", "EXEC")
	s := newStage(t)
	c, transport := s.join()
	for cut := 1; cut <= len(input); cut++ {
		b, whole := newBatch(1), cut/len(input)
		if n := s.addShortTransaction(b, c, append(b.input[:0], input[:cut]...)); n != whole*cut || len(b.calls) != whole {
			t.Fatalf("of %q, %d bytes and %d calls are taken", input[:cut], n, len(b.calls))
		}
		s.ask(c, "DEL", "k")
		transport.got.Reset()
		for _, piece := range []string{input[:cut], input[cut:]} {
			s.say(c, piece)
			s.rest()
		}
		if got := transport.got.String(); got != "+OK\r\n+QUEUED\r\n*1\r\n*5\r\n:0\r\n:10\r\n:9\r\n:-1\r\n:3600\r\n" {
			t.Fatalf("cut after %q: %q", input[:cut], got)
		}
	}
}

// Each transaction takes a token and gives it back, so no client ever sees another's.
func TestShortTransactionsAreAtomic(t *testing.T) {
	parallel(t)
	const transactions = 200
	input := strings.Repeat(encodeLines("MULTI", "CL.THROTTLE k 9 1 60 1", "CL.THROTTLE k 9 1 60 0", "CL.THROTTLE k 9 1 60 -1", "EXEC"), transactions)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		s := startServer(t, configure)
		dial(t, s).run("CL.THROTTLE k 9 1 60")
		var running sync.WaitGroup
		for range 4 {
			c := dial(t, s)
			running.Go(func() {
				c.send(input)
				replies := []string{"OK", "QUEUED", "QUEUED", "QUEUED", "[[0 10 8 -1 120] [0 10 8 -1 120] [0 10 9 -1 60]]"}
				for _, want := range slices.Repeat(replies, transactions) {
					if got := c.reply(); got != want {
						t.Errorf("%s, want %s", got, want)
						return
					}
				}
			})
		}
		running.Wait()
	})
}

// A turn, and so a write, ends after a transaction only if one of its commands is slow.
func TestTurnGoesOnAfterTransaction(t *testing.T) {
	s := newStage(t)
	c, transport := s.join()
	s.say(c, strings.Repeat(encodeLines("MULTI", "CL.THROTTLE k 99 1 60", "EXEC"), 16))
	s.turn()
	if got := strings.Count(transport.got.String(), "*5"); got != 16 {
		t.Errorf("%d of 16 transactions are answered in one turn", got)
	}
	for queued, ends := range map[string]bool{"EXPIRE k 60": false, "MSET a 1 b 1": false, "EVAL return 0": false, "KEYS *": true, "KEYS *\r\nEVAL return 0": true} {
		s.say(c, "MULTI\r\n"+queued+"\r\n")
		s.rest()
		s.client = c
		s.admit(newBatch(1), c, wordsOf("EXEC"), false, false)
		c.flush()
		if s.ranSlow != ends {
			t.Errorf("EXEC of %q ends the turn: %t", queued, s.ranSlow)
		}
	}
}

func TestShortTransactionsOfRenamedCommands(t *testing.T) {
	parallel(t)
	c := dial(t, startServer(t, func(c *Config) { readLines(t, c, "rename-command EXEC commit\n") }))
	c.send(encodeLines("MULTI", "CL.THROTTLE k 9 1 60", "EXEC"))
	for _, want := range []string{"OK", "QUEUED", "-ERR unknown command*"} {
		if got := c.reply(); !fits(want, got) {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestShortTransactionReachesReplicasAtOnce(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		s := startServer(t, func(c *Config) {
			configure(c)
			c.ReplPingReplicaPeriodSeconds = 1000
		})
		replica := newFakeReplica(t, s)
		replica.attach()
		dial(t, s).send(encodeLines("MULTI", "CL.THROTTLE {u}1 9 1 60", "CL.THROTTLE {u}2 9 1 60", "EXEC"))
		var stream string
		for !strings.Contains(stream, "{u}2") {
			stream += replica.next()
		}
		if !fits("*[MULTI]*{u}1*", stream) || strings.Contains(stream, "[EXEC]") || replica.next() != "[EXEC]" {
			t.Error(stream)
		}
	})
}

// A pipeline does not cost a write for each change between what could join a batch and what needs a step.
func TestMixedPipelineTakesFewWrites(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) { // in which no turn ends for its time
		s := startServer(t, func(c *Config) { c.Shards = 2 })
		c := dial(t, s)
		writes := func() (n int) {
			fmt.Sscan(strings.SplitAfter(c.run("INFO stats"), "total_writes_processed:")[1], &n)
			return n
		}
		for _, form := range [][]string{{"MSET a 1 b# 1"}, {"MULTI", "INCR a", "INCR b#", "EXEC"}, {"GET a", "EVAL return 0"}} {
			var lines []string
			for i := range 30 {
				for _, line := range form {
					lines = append(lines, strings.ReplaceAll(line, "#", fmt.Sprint(i*i*i)))
				}
			}
			before := writes()
			c.send(encodeLines(lines...))
			for range lines {
				c.reply()
			}
			if got := writes() - before; got < 2 || got > 3 {
				t.Errorf("%q took %d writes, with that of INFO", form, got)
			}
		}
	})
}
