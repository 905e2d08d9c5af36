package upgrade

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const clientPolicies = `
api      month  100 per month
api:pro  month  1k/month
api:max  month  unlimited/month
api:off  month  0/month
slow     n      10/100h30m
trial    month  0/month        fail open
login    tries  2/15minutes log  ban 1h  fail closed
tokens   total  1000/36500d window
tokens   day    500/1d log
streams  open   1 concurrent lease 1h
`

var clientAssignments = []string{
	"CL.ASSIGN pro PLAN pro", "CL.ASSIGN max PLAN max", "CL.ASSIGN off PLAN off", "CL.ASSIGN blocked BLOCK", "CL.ASSIGN exempt EXEMPT",
	"CL.ASSIGN cycle CYCLE 15@Europe/Berlin", "CL.ASSIGN extra EXTRA api month 900",
	"CL.ASSIGN both PLAN off", "CL.ASSIGN both CYCLE 31", "CL.ASSIGN both EXTRA api month 50",
	"CL.ASSIGN spelled LIMIT api month 2,000/1mo",
}

// A clientCall is a line for a program in testdata/clients, and its answer. The line has a verb, an
// identity, a cost, and a policy or rule.
type clientCall struct{ line, want string }

var callsWithServer = []clientCall{
	{"rule a 2 3/1d", "allowed, own has 1"},
	{"rule a 2 3/1d", "over for a while, own has 1"},
	{"rule b 2 5/36500d window", "allowed, own has 3"},
	{"rule c 2 5/36500d sliding", "allowed, own has 3"},
	{"rule d 2 5/1d log", "allowed, own has 3"},
	{"rule e 2 5/month:15@Europe/Berlin", "allowed, own has 3"},

	{"check plain 10 api", "allowed, api/month has 90"},
	{"charge plain 20 api", "allowed, api/month has 70"},
	{"charge plain -5 api", "allowed, api/month has 75"},
	{"check plain 76 api", "over for a while, api/month has 75"},
	{"check plain 1 slow", "allowed, slow/n has 9"},
	{"check pro 10 api", "allowed, api/month has 990"},
	{"check blocked 1 api", "blocked"},
	{"check exempt 5000 api", "allowed"},

	{"check cycle 10 api", "allowed, api/month has 90"},
	{"check extra 10 api", "allowed, api/month has 990"},
	{"check both 10 api", "allowed, api/month has 40"},
	{"check spelled 10 api", "allowed, api/month has 1990"},
	{"check max 5000 api", "allowed"},
	{"charge max 5000 api", "allowed"},
	{"check off 1 api", "over, api/month has 0"},
	{"check plain 1 trial", "over, trial/month has 0"},

	{"check guesser 2 login", "allowed, login/tries has 0"},
	{"check guesser 1 login", "over for a while, login/tries has 0"},
	{"check guesser 1 login", "blocked for a while"},
}

// callsInOutage follow those above. Each client then counts by the rules of its last replies.
var callsInOutage = []clientCall{
	{"rule f 3 3/1d", "allowed"},
	{"rule f 1 3/1d", "over for a while"},
	{"check pro 600 api", "allowed"},
	{"check pro 600 api", "over for a while"},
	{"check cycle 60 api", "allowed"},
	{"check cycle 60 api", "over for a while"},
	{"check extra 600 api", "allowed"},
	{"check extra 600 api", "over for a while"},
	{"check both 30 api", "allowed"},
	{"check both 30 api", "over for a while"},
	{"check spelled 1500 api", "allowed"},
	{"check max 5000 api", "allowed"},
	{"check off 1 api", "over"},
	{"check plain 1 trial", "allowed"},
	{"check blocked 1 api", "blocked"},
	{"check guesser 1 login", "blocked for a while"},
	{"check stranger 1 login", "failed"},
}

// In callsWithReservations, the verbs that end in -rule take a rule, and charge-late
// corrects a call of two days ago.
var callsWithReservations = []clientCall{
	{"reserve less 200 tokens", "allowed, tokens/total has 800, tokens/day has 300"},
	{"settle less 50 tokens", "settled"},
	{"check less 1 tokens", "allowed, tokens/total has 949, tokens/day has 449"},
	{"reserve more 200 tokens", "allowed, tokens/total has 800, tokens/day has 300"},
	{"settle more 350 tokens", "settled"},
	{"check more 1 tokens", "allowed, tokens/total has 649, tokens/day has 149"},
	{"reserve more 200 tokens", "over for a while, tokens/total has 649, tokens/day has 149"},
	{"reserve both 30 api", "allowed, api/month has 10"},
	{"settle both 9 api", "settled"},
	{"check both 1 api", "allowed, api/month has 30"},
	{"reserve-rule g 40 100/36500d window", "allowed, own has 60"},
	{"settle g 10 own", "settled"},
	{"reserve-rule g 40 100/36500d window", "allowed, own has 50"},
	{"settle g 70 own", "settled"},
	{"rule g 1 100/36500d window", "allowed, own has 19"},

	{"charge-late less 100 tokens", "allowed, tokens/total has 849, tokens/day has 449"},
	{"charge-late less -30 tokens", "allowed, tokens/total has 879, tokens/day has 449"},

	{"check forgiven 2 login", "allowed, login/tries has 0"},
	{"check forgiven 1 login", "over for a while, login/tries has 0"},
	{"reset forgiven 0 login", "reset"},
	{"check forgiven 1 login", "allowed, login/tries has 1"},

	{"rule h 2 5/15minutes log", "allowed, own has 3"},
	{"rule i 1 0/month", "over, own has 0"},
}

// In callsWithTickets, hold reserves a place in streams for the identity, and
// the cost for the caller org. release settles the last hold that passed. charge-once always has one ID.
var callsWithTickets = []clientCall{
	{"hold alice 40 api", "allowed, streams/open has 0, api/month has 60"},
	{"hold alice 10 api", "over for a while, streams/open has 0, api/month has 60"},
	{"release alice 15 api", "settled"},
	{"hold alice 90 api", "over for a while, streams/open has 1, api/month has 85"},
	{"hold alice 10 api", "allowed, streams/open has 0, api/month has 75"},
	{"release alice 30 api", "settled"},
	{"check org 1 api", "allowed, api/month has 54"},
	{"charge-once payer 30 api", "allowed, api/month has 70"},
	{"charge-once payer 30 api", "allowed, api/month has 70"},
}

// TestClientsOfOldRelease runs the libraries of the last release against this server, and then without it.
func TestClientsOfOldRelease(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for language, program := range map[string]func(*testing.T, string) []string{"go": oldGo, "python": oldPython, "node": oldNode} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			testClient(t, program(t, oldrelease.Last))
		})
	}
}

func testClient(t *testing.T, program []string) {
	port := testenv.FreePort(t)
	ask := startClient(t, append(program, "redis://"+testenv.Address(port)))
	t.Run("with the server", func(t *testing.T) {
		start(t, dirWithPolicies(t, clientPolicies), port, "--policy-file", "policies.conf").script(clientAssignments...)
		waitFor(t, "the client to connect", func() bool { return !strings.Contains(ask("check first 1 api"), "without") })
		for _, call := range slices.Concat(callsWithServer, callsWithReservations, callsWithTickets) {
			if got := ask(call.line); got != call.want {
				t.Errorf("%s: got %q, want %q", call.line, got, call.want)
			}
		}
	})
	for _, call := range callsInOutage {
		if got := ask(call.line); got != call.want+" without the server" {
			t.Errorf("%s, in an outage: got %q, want %q", call.line, got, call.want)
		}
	}
}

// startClient runs a program until the test ends, and returns a function that has it answer a line.
func startClient(t *testing.T, words []string) (ask func(line string) string) {
	ctx, stop := context.WithCancel(t.Context())
	cmd := testenv.CommandContext(ctx, words[0], words[1:]...)
	var log strings.Builder
	cmd.Stderr = &log
	in, err := cmd.StdinPipe()
	check(t, err)
	out, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() {
		stop()
		if err := cmd.Wait(); t.Failed() {
			t.Logf("the client ended with %v:\n%s", err, &log)
		}
	})
	answers := bufio.NewScanner(out)
	return func(line string) string {
		fmt.Fprintln(in, line)
		answers.Scan() // a client that has ended answers nothing, which no call wants
		return answers.Text()
	}
}

// installed returns the absolute path of something that the test needs.
func installed(t *testing.T, path, installer string) string {
	path, err := filepath.Abs(path)
	check(t, err)
	if _, err := os.Stat(path); err != nil {
		realredis.Missing(t, err, ": run ", installer)
	}
	return path
}

func oldGo(t *testing.T, commit string) []string {
	main, err := filepath.Abs("testdata/clients/main.go")
	check(t, err)
	return []string{oldrelease.Build(t, commit, "client", main)}
}

func oldPython(t *testing.T, commit string) []string {
	cache, _ := os.UserCacheDir()
	clients := cmp.Or(os.Getenv("CELLSERVER_CLIENTS"), filepath.Join(cache, "cellserver-clients"))
	python := installed(t, filepath.Join(clients, "python/bin/python"), "compat_test/clients/install python")
	source := filepath.Join(oldrelease.Source(t, commit), "clients/python/src")
	return []string{"env", "PYTHONPATH=" + source, python, "testdata/clients/main.py"}
}

func oldNode(t *testing.T, commit string) []string {
	node, modules := realredis.Tool(t, "node"), installed(t, "../../clients/node/node_modules", "clients/node/check")
	source := filepath.Join(oldrelease.Source(t, commit), "clients/node")
	testenv.Build(t, commit+"-node", func(string) error {
		if err := os.Symlink(modules, filepath.Join(source, "node_modules")); err != nil {
			return err
		}
		// Its types were checked at the release, against the versions of that time.
		return testenv.RunIn(source, node, "node_modules/typescript/bin/tsc", "--noCheck")
	})
	return []string{node, "testdata/clients/main.cjs", source}
}
