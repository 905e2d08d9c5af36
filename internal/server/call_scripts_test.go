package server

import (
	"crypto/sha1"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestPipelinesOfScriptsAgreeWithGeneralPath(t *testing.T) {
	parallel(t)
	const count = "return(redis.call([[INCR]],KEYS[1]))"
	scripts := []string{
		"EVAL " + count + " 1 {u}n", "EVAL " + count + " 1 a", "EVAL_RO " + count + " 1 {u}n", "EVAL " + count + " 2 {u}n a",
		fmt.Sprintf("EVALSHA %x 1 {u}m", sha1.Sum([]byte(count))), "EVAL return(ARGV) 0 x y", "EVAL redis.call([[SELECT]],3) 0",
		"EVAL error() 0", "EVAL ( 0", "EVAL return 9 a", "EVAL return -1", "EVAL return", "EVALSHA " + strings.Repeat("0", 40) + " 0",
	}
	between := []string{
		"INCR {u}n", "GET a", "SELECT 2", "MULTI", "EXEC", "WATCH {u}n", "SCRIPT FLUSH", "AUTH app x", "AUTH noincr x", "RESET", "RESET",
	}
	script := []string{"CLUSTER ADDSLOTSRANGE 0 15000", "ACL SETUSER app on nopass ~{u}* +@all", "ACL SETUSER noincr on nopass ~* +@all -incr"}
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		script = append(script, between[random.IntN(len(between))])
		for range random.IntN(8) {
			script = append(script, scripts[random.IntN(len(scripts))])
		}
	}
	expectSameAsInline(t, slices.Concat(script, []string{"RESET"}, slices.Repeat(scripts[:1], 3*scriptsPerTurn)))
}

// Looking ahead must leave the input as it is, whatever follows a script and wherever it is cut.
func TestOnlyWholeScriptsJoinBatch(t *testing.T) {
	s := newStage(t)
	c, _ := s.join()
	const inline = "ECHO \"a\\x41\"\r\n"
	script := encodeLines("EVAL return 2 key:1 missing")
	for _, next := range []string{"", "*0\r\n", "*-1\r\n", "*3\r\n:1\r\n", encodeLines("PING"), encodeLines("EVAL return")} {
		input := script + next + inline
		for cut := range len(input) + 1 {
			b, data := new(batch), []byte(input[:cut])
			if s.addScripts(b, c, data); string(data) != input[:cut] || len(b.scripts) != min(1, cut/len(script)) {
				t.Fatalf("%q has become %q, and %d scripts", input[:cut], data, len(b.scripts))
			}
		}
	}
}

// A script waits in the batch while the next connections have their turns, and must heed what those do.
func TestBatchedScriptMeetsWhatOthersDid(t *testing.T) {
	for other, want := range map[string]string{"PING": ":1\r\n", "CLIENT PAUSE 3600000 WRITE": "", "CLIENT KILL TYPE normal": ""} {
		s := newStage(t)
		c, transport := s.join()
		second, _ := s.join()
		s.ask(c, "EVAL", "return", "0")
		transport.got.Reset()
		s.say(c, encode("EVAL", "return redis.call('INCR', 'n')", "0"))
		s.say(second, encodeLines(other))
		s.rest()
		if got, keys := transport.got.String(), s.shard.Engine().Len(0); got != want || keys != min(1, len(want)) {
			t.Errorf("beside %s, the script answers %q and leaves %d keys", other, got, keys)
		}
	}
}

// The scripts of a batch share a step, but not its time.
func TestEachScriptOfBatchHasItsTime(t *testing.T) {
	s := newStage(t)
	c, _ := s.join()
	s.client = c
	s.exclusively(s.server.shards.All(), func() {
		first := s.shard.Engine().Now()
		s.bookedTo += time.Second
		s.runLocal(c, s.server.commands.named([]byte("eval")), wordsOf("EVAL return 0"))
		if got := time.Duration(s.shard.Engine().Now() - first); got != time.Second {
			t.Errorf("after a script of a second, the next one is %v later", got)
		}
	})
	c.flush()
}

// A slow script ends its connection's turn, and the rest of the pipeline runs in later ones.
func TestSlowScriptEndsTurn(t *testing.T) {
	s := newStage(t)
	c, transport := s.join()
	s.ask(c, "EVAL", "return", "0")
	transport.got.Reset()
	slow := fmt.Sprintf("local began = os.clock() while os.clock() - began < %g do end return 1", 2*stepTime.Seconds())
	s.say(c, strings.Repeat(encode("EVAL", slow, "0"), 3))
	if s.turn(); transport.got.String() != ":1\r\n" || !c.heavy {
		t.Errorf("the first turn answers %q, and is heavy: %t", transport.got.String(), c.heavy)
	}
	if s.rest(); transport.got.String() != ":1\r\n:1\r\n:1\r\n" {
		t.Errorf("all turns answer %q", transport.got.String())
	}
}
