package server

import (
	"crypto/sha1"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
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
	expectSameAsInline(t, slices.Concat(script, []string{"RESET"}, slices.Repeat(scripts[:1], 3*scriptsPerStep)))
}

// Looking ahead must leave the input as it is, whatever follows a script and wherever it is cut.
func TestRunScriptsTakesOnlyWholeScripts(t *testing.T) {
	s := newStage(t)
	c, _ := s.join()
	const inline = "ECHO \"a\\x41\"\r\n"
	script := encodeLines("EVAL return 2 key:1 missing")
	for _, next := range []string{"", "*0\r\n", "*-1\r\n", "*3\r\n:1\r\n", encodeLines("PING"), encodeLines("EVAL return")} {
		input := script + next + inline
		for cut := range len(input) + 1 {
			data, want := []byte(input[:cut]), min(1, cut/len(script))
			rest, ran := s.runScripts(newBatch(1), c, data)
			if c.flush(); string(data) != input[:cut] || ran != want || len(rest) != cut-want*len(script) {
				t.Fatalf("of %q, %d scripts ran, and %q is left of %q", input[:cut], ran, rest, data)
			}
		}
	}
}

// The scripts of a pipeline share a step, but not its time: a key that one of them lets expire is gone for the next.
func TestEachScriptOfPipelineHasItsTime(t *testing.T) {
	s := newStage(t)
	c, _ := s.join()
	s.runScripts(newBatch(1), c, []byte(encodeLines("EVAL return 0")))
	first := s.now
	c.flush()
	s.exclusively(s.server.shards.All(), func() {
		s.bookedTo += 1e9
		s.runLocal(c, s.server.commands.named([]byte("eval")), wordsOf("EVAL return 0"))
		if got := s.shard.Engine().Now() - first; got < 1e9 {
			t.Errorf("after a script of a second, the next one is only %d ns later", got)
		}
	})
	c.flush()
}
