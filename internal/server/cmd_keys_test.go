package server

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// keyCommands are all commands with keys that Redis has too, by name, with how a call of each may begin.
func keyCommands(s *Server) (commands [][]string) {
	for _, c := range s.commands.all {
		if (c.Keys.Step == 0 && c.Keys.CountedAt == 0) || c.Has(command.Module) {
			continue
		}
		words := []string{c.Name}
		if c.Container != "" {
			words = []string{c.Container, c.Name}
		}
		commands = append(commands, words)
	}
	return commands
}

// TestRedisAgreesOnKeys: of all commands with keys, those of scripts among them, with random words, Redis names the same keys
// (COMMAND GETKEYS and GETKEYSANDFLAGS) and allows the same to users with random patterns (ACL DRYRUN).
func TestRedisAgreesOnKeys(t *testing.T) {
	realredis.NeedReference(t)
	parallel(t)
	theirs := dialTo(t, "tcp", realredis.Start(t).Address)
	s := startServer(t, nil)
	ours := dial(t, s)
	commands := slices.DeleteFunc(keyCommands(s), func(words []string) bool { return words[0] == "increx" }) // Redis 7 lacks it
	for _, name := range []string{"eval", "evalsha_ro", "watch", "ssubscribe", "object encoding", "memory usage", "copy"} {
		if !slices.ContainsFunc(commands, func(words []string) bool { return strings.Join(words, " ") == name }) {
			t.Errorf("%s is not among the commands with keys", name)
		}
	}
	seed := testenv.Seed()
	random := rand.New(rand.NewPCG(seed, 0))
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	rounds := 15
	if heavy {
		rounds = 2000
	}
	for range rounds {
		rules := []string{"ACL", "SETUSER", "u", "reset", "on", "nopass", "+@all"}
		for random.IntN(4) > 0 {
			rules = append(rules, pick("~a*", "%R~b*", "%W~c*", "%RW~d*", "~1", "%R~GET", "allkeys", "-get", "-eval", "(+@read ~c*)", "(+eval +set %W~b*)", "(+@all %R~*)", "&a*"))
		}
		if got, want := ours.do(rules...), theirs.do(rules...); got != want {
			t.Fatalf("seed %d: %q\n got %s\nwant %s", seed, rules, got, want)
		}
		for _, words := range commands {
			call := slices.Clone(words)
			for range random.IntN(7) {
				call = append(call, pick("a1", "a2", "b1", "c1", "d1", "e1", "GET", "0", "1", "2", "3", "-1", "x", "9223372036854775808"))
			}
			for _, ask := range [][]string{{"COMMAND", "GETKEYS"}, {"COMMAND", "GETKEYSANDFLAGS"}, {"ACL", "DRYRUN", "u"}} {
				ask = append(ask, call...)
				if got, want := ours.do(ask...), theirs.do(ask...); got != want {
					t.Fatalf("seed %d: %q, %q\n got %s\nwant %s", seed, rules, ask, got, want)
				}
			}
		}
	}
}
