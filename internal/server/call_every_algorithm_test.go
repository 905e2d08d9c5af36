package server

import (
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"log/slog"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/rule/notation"
	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

// A rateAlgorithm is a limit of 5 tokens in ratePeriod, as each layer spells it.
type rateAlgorithm struct {
	name  string // in the library and in cellgate's rule files
	word  string // in the place of max_burst
	rule  string // in the rule notation
	limit limiter.Limit

	// What CL.THROTTLE does for a cost of 2 is what every other layer must do.
	state       string        // the key's value after one call
	secondReset time.Duration // the reset of a second call
}

// ratePeriod is so long that the library's real clock stays in one window, and gains no token.
const ratePeriod = 3650 * 24 * time.Hour

// call fills in a command line. The period is in seconds for $S and in milliseconds for $MS.
func (a *rateAlgorithm) call(line string) string {
	return strings.NewReplacer("$NAME", a.name, "$WORD", a.word,
		"$S", fmt.Sprint(int64(ratePeriod.Seconds())), "$MS", fmt.Sprint(ratePeriod.Milliseconds())).Replace(line)
}

// countConstants returns the length of the block of constants that begins with the given type.
func countConstants(t *testing.T, path, typeName string) int {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, declaration := range file.Decls {
		if block, ok := declaration.(*ast.GenDecl); ok && block.Tok == token.CONST {
			if fmt.Sprint(block.Specs[0].(*ast.ValueSpec).Type) == typeName {
				return len(block.Specs)
			}
		}
	}
	t.Fatalf("%s has no constants of type %s", path, typeName)
	return 0
}

// rateAlgorithms returns the bucket and each gcra.WindowKind. It counts the constants in the source,
// since any table of them is a place that can be forgotten.
func rateAlgorithms(t *testing.T) []*rateAlgorithm {
	all := []*rateAlgorithm{{name: "gcra", word: "4", rule: "5/3650d"}}
	for kind := range gcra.WindowKind(countConstants(t, "../../gcra/gcra.go", "WindowKind")) {
		name := strings.ToLower(kind.String())
		if slices.ContainsFunc(all, func(a *rateAlgorithm) bool { return a.name == name }) {
			t.Fatalf("gcra.WindowKind %d has no word of its own in String", kind)
		}
		all = append(all, &rateAlgorithm{name: name, word: kind.String(), rule: "5/3650d " + name})
	}
	// Concurrency is no rate: it has commands of its own, and neither a rule nor a policy can name it.
	if n := countConstants(t, "../../limiter/limit.go", "Algorithm"); n != len(all)+1 {
		t.Fatalf("limiter.Algorithm has %d constants, want Concurrency and the server's %d algorithms", n, len(all))
	}
	for _, a := range all {
		a.limit = limiter.Limit{Name: "api", Key: "alice", Count: 5, Period: ratePeriod, Cost: 2}
		if err := a.limit.Algorithm.UnmarshalText([]byte(a.name)); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// storedValues returns all keys of a server with their values.
func storedValues(c *client) map[string]string {
	values := map[string]string{}
	c.send(encode("KEYS", "*"))
	for _, key := range c.read().Elements {
		values[key.Text] = c.do("GET", key.Text)
	}
	return values
}

// expectCharge checks that charge makes one new key, with a printable name and the algorithm's state.
// So it notices a layer that takes the algorithm for another, or gives it another's key.
func (a *rateAlgorithm) expectCharge(c *client, charge func()) (key string) {
	c.t.Helper()
	before := storedValues(c)
	charge()
	after := storedValues(c)
	for name := range after {
		if before[name] == "" {
			key = name
		}
	}
	if len(after) != len(before)+1 || after[key] != a.state || strconv.Quote(key) != `"`+key+`"` {
		c.t.Fatalf("%d new keys, and %q is %s; want one key with %s", len(after)-len(before), key, after[key], a.state)
	}
	return key
}

// TestEveryAlgorithmInEveryLayer fails for a new algorithm until every layer knows it.
// dev/extending.md lists the places. cellgate has a TestEveryAlgorithm of its own.
func TestEveryAlgorithmInEveryLayer(t *testing.T) {
	parallel(t)
	algorithms := rateAlgorithms(t)
	layer := func(name string, s *Server, test func(*testing.T, *client, *rateAlgorithm)) bool {
		passed := true
		for _, a := range algorithms {
			passed = t.Run(name+"/"+a.name, func(t *testing.T) {
				var c *client
				if s != nil {
					c = dial(t, s)
				}
				test(t, c, a)
			}) && passed
		}
		return passed
	}
	layer("command table", nil, inCommandTable)
	layer("fast path", nil, onFastPath)
	layer("shared cases", nil, inSharedCases)
	if !layer("notation", nil, inNotation) {
		return // a server would refuse the policy file
	}

	policies := ""
	for _, a := range algorithms {
		policies += fmt.Sprintf("%s main %s\n", a.name, a.rule)
	}
	master := startServer(t, policyFileWith(t, policies+"api main 1/1s\n", func(c *Config) { c.AppendOnly = true }))
	streamed, restored := startServer(t, keepLimitsOnly), startServer(t, keepLimitsOnly)
	follows(t, streamed, address(master))

	// The reference is made outside subtests, so that -run can select any of them.
	c := dial(t, master)
	for i, a := range algorithms {
		// Leading zeros keep a call off the fast path.
		expectReplies(t, c, a.call("CL.THROTTLE first:$NAME $WORD 00000000000000000005 $S 2 => [0 5 3 -1 *]"))
		a.state = c.run("GET first:" + a.name)
		expectReplies(t, c, a.call("CL.THROTTLE first:$NAME $WORD 00000000000000000005 $S 2 => [0 5 1 -1 *]"))
		a.secondReset = inspected(c, a, "first:"+a.name, "full_in")
		if same := slices.IndexFunc(algorithms[:i], func(b *rateAlgorithm) bool { return b.state == a.state }); same >= 0 {
			t.Errorf("the engine counts %s as %s", a.name, algorithms[same].name)
		}
	}

	layer("commands", master, inCommands)
	layer("policies", master, inPolicies)
	layer("DUMP and RESTORE", master, func(t *testing.T, c *client, a *rateAlgorithm) {
		key, target := "first:"+a.name, dial(t, restored)
		c.send(encode("DUMP", key))
		payload := c.read().Text
		if got := target.do("RESTORE", key, c.run("PTTL "+key), payload); got != "OK" {
			t.Fatal(got)
		}
		expectSameKey(c, target, key)
	})

	limiters := map[*rateAlgorithm]*limiter.Limiter{}
	for _, a := range algorithms {
		limiters[a] = limiterOf(t, master)
	}
	layer("library", master, func(t *testing.T, c *client, a *rateAlgorithm) { inLibrary(t, c, a, limiters[a]) })

	mustRun(c, "SAVE")
	resynced := startServer(t, keepLimitsOnly)
	follows(t, resynced, address(master))
	copies := map[string]*Server{"replication stream": streamed, "full resync": resynced}
	for _, replica := range copies {
		caughtUp(t, c, dial(t, replica))
	}
	for name, appendOnly := range map[string]bool{"RDB": false, "AOF": true} {
		dir := copyOfDir(t, master.config().Dir)
		copies[name] = startServer(t, func(c *Config) { c.Dir, c.AppendOnly, c.LimitsOnly = dir, appendOnly, true })
	}
	for name, s := range copies {
		layer(name, master, func(t *testing.T, c *client, a *rateAlgorithm) { expectSameKey(c, dial(t, s), "first:"+a.name) })
	}

	for _, a := range algorithms {
		for _, d := range decideByBoth(limiters[a], a) {
			if d.Source != limiter.SourceStore {
				t.Errorf("%s, before the outage: %+v", a.name, d)
			}
		}
	}
	if err := master.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	layer("outage", nil, func(t *testing.T, _ *client, a *rateAlgorithm) { inOutage(t, a, limiters[a]) })
}

// expectSameKey checks a copy of a key. RESTORE may let it live a little longer, but never shorter.
func expectSameKey(original, other *client, key string) {
	other.t.Helper()
	other.expect("GET "+key, original.run("GET "+key))
	got, _ := strconv.ParseInt(other.run("PEXPIRETIME "+key), 10, 64)
	want, _ := strconv.ParseInt(original.run("PEXPIRETIME "+key), 10, 64)
	if want <= 0 || got < want || got > want+2000 {
		other.t.Errorf("%s expires at %d, want %d", key, got, want)
	}
}

// inspected returns a wait that CL.INSPECT reports.
func inspected(c *client, a *rateAlgorithm, key, field string) time.Duration {
	c.t.Helper()
	reply := c.run(a.call("CL.INSPECT " + key + " $WORD 5 $S"))
	_, rest, _ := strings.Cut(reply, `"`+field+`" "`)
	text, _, _ := strings.Cut(rest, `"`)
	wait, err := time.ParseDuration(text)
	if err != nil {
		c.t.Errorf("CL.INSPECT has no %s: %s", field, reply)
	}
	return wait
}

func inCommandTable(t *testing.T, _ *client, a *rateAlgorithm) {
	var offers func(arguments []command.Argument, word string) bool
	offers = func(arguments []command.Argument, word string) bool {
		return slices.ContainsFunc(arguments, func(each command.Argument) bool {
			return each.Token == word || each.Name == word || offers(each.Parts, word)
		})
	}
	word, rows := a.word, 0
	if a.limit.Algorithm == limiter.GCRA {
		word = "max_burst"
	}
	for _, row := range command.All() {
		if offers(row.Arguments, "WINDOW") {
			if rows++; !offers(row.Arguments, word) {
				t.Errorf("the row of %s lacks %s", row.Name, word)
			}
		}
	}
	if rows == 0 {
		t.Error("no row offers an algorithm")
	}
}

func onFastPath(t *testing.T, _ *client, a *rateAlgorithm) {
	s := newStage(t)
	c, _ := s.join()
	for _, line := range []string{
		"CL.THROTTLE k $WORD 5 $S", "CL.PTHROTTLE k $WORD 5 $MS", "CL.MTHROTTLE {k}1 $WORD 5 $S 1 {k}2 $WORD 5 $S 1",
	} {
		b := newBatch(1)
		input := append(b.input[:0], encode(strings.Fields(a.call(line))...)...)
		if rest := s.addShortCalls(b, c, input); len(rest) > 0 {
			t.Errorf("%s takes the general path", a.call(line))
		}
	}
}

func inCommands(t *testing.T, c *client, a *rateAlgorithm) {
	for _, line := range []string{
		"CL.THROTTLE throttle:$NAME $WORD 5 $S 2", "CL.PTHROTTLE pthrottle:$NAME $WORD 5 $MS 2",
		"CL.TAKE take:$NAME $WORD 5 $S 2", "CL.DEBIT debit:$NAME $WORD 5 $S 2",
		// The second limit costs nothing, and so stores nothing.
		"CL.MTHROTTLE {fast}$NAME $WORD 5 $S 2 {fast}other 4 5 60 0",
		"CL.MTHROTTLE {general}$NAME $WORD 00000000000000000005 $S 2 {general}other 4 5 60 0",
	} {
		key := a.expectCharge(c, func() { mustRun(c, a.call(line)) })
		expectReplies(t, c, a.call("CL.INSPECT "+key+` $WORD 5 $S => ["remaining" 3 "limit" 5 "owed" 0 *]`))
		expectReplies(t, c, a.call("CL.PROBE "+key+" $WORD 5 $S 4 => [1 5 3 *]"))
	}
}

func inNotation(t *testing.T, _ *client, a *rateAlgorithm) {
	if rule, err := notation.Parse(a.rule); err != nil || rule.String() != a.rule {
		t.Errorf("notation.Parse(%q): %v, %v", a.rule, rule, err)
	}
	if lim, err := limiter.ParseRule(a.rule); err != nil || lim.Algorithm != a.limit.Algorithm {
		t.Errorf("limiter.ParseRule(%q): %v, %v", a.rule, lim.Algorithm, err)
	}
}

// inPolicies gives one limit of one identity each algorithm in turn, so only the key's shape differs.
func inPolicies(t *testing.T, c *client, a *rateAlgorithm) {
	mustRun(c, "CL.RESET bob")
	if got := c.do("CL.ASSIGN", "bob", "LIMIT", "api", "main", a.rule); got != "OK" {
		t.Fatal(got)
	}
	key := a.expectCharge(c, func() { expectReplies(t, c, `CL.CHECK bob api 2 => [0 0 -1 [["api" "main" "`+a.rule+`" *]]]`) })
	if !regexp.MustCompile(`^cl:\{bob\}:api:main:\w+/3650d$`).MatchString(key) {
		t.Errorf("the key %q has no letter for its algorithm", key)
	}
	expectReplies(t, c, `CL.USAGE bob api => *"limit" 5 "used" 2 "remaining" 3 *`)
}

func limiterOf(t *testing.T, s *Server) *limiter.Limiter {
	l, err := limiter.New(limiter.Config{
		URL: "redis://" + address(s), Timeout: patience, ConnectTimeout: patience, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	cleanUp(t, func() { l.Close() })
	return l
}

func inLibrary(t *testing.T, c *client, a *rateAlgorithm, l *limiter.Limiter) {
	var d limiter.Decision
	key := a.expectCharge(c, func() {
		if d = l.Allow(t.Context(), a.limit); d.Err != nil || !d.Allowed {
			t.Fatalf("%+v", d)
		}
	})
	h := http.Header{}
	httplimit.Responder{}.SetHeaders(h, d)
	var seconds int64
	_, err := fmt.Sscanf(h.Get("RateLimit"), `"api";r=3;t=%d`, &seconds)
	if err != nil || h.Get("RateLimit-Policy") != a.call(`"api";q=5;w=$S`) {
		t.Fatalf("headers: %v", h)
	}
	next, full := inspected(c, a, key, "next_token_in"), inspected(c, a, key, "full_in")
	if wait := time.Duration(seconds) * time.Second; wait < next-time.Second || wait > full+time.Second {
		t.Errorf("RateLimit promises a token in %v; the next comes in %v, and the last in %v", wait, next, full)
	}
}

// decideByBoth makes a call that costs 2 by a limit, and one by a policy.
func decideByBoth(l *limiter.Limiter, a *rateAlgorithm) []limiter.Decision {
	ctx, lim := context.Background(), a.limit
	lim.Key = "carol"
	return []limiter.Decision{l.Allow(ctx, lim), l.Check(ctx, lim.Key, limiter.Policy{Name: a.name, Cost: 2})}
}

// inOutage checks that the library goes on from the store's one answer, by the same algorithm.
func inOutage(t *testing.T, a *rateAlgorithm, l *limiter.Limiter) {
	for _, d := range decideByBoth(l, a) {
		if !d.Allowed || d.Source != limiter.SourceLocal || d.Limits[0].Remaining != 1 ||
			(d.Limits[0].ResetAfter-a.secondReset).Abs() > time.Hour {
			t.Errorf("got %+v, want 1 token left and a reset after %v", d, a.secondReset)
		}
	}
	for _, d := range decideByBoth(l, a) {
		if !d.OverLimit() {
			t.Errorf("the third call is not over the limit: %+v", d)
		}
	}
}

// inSharedCases asks for the cases by which the Python and Node packages are held to the Go library.
func inSharedCases(t *testing.T, _ *client, a *rateAlgorithm) {
	var cases struct {
		Notation struct{ Valid []struct{ Text string } }
		Keys     struct{ Stored []struct{ Rule string } }
		Headers  struct {
			Responses []struct{ Limits []struct{ Rule string } }
		}
	}
	text, err := os.ReadFile("../../clients/testdata/cases.json")
	if err == nil {
		err = json.Unmarshal(text, &cases)
	}
	if err != nil {
		t.Fatal(err)
	}
	missing := []string{"notation", "keys", "headers"}
	found := func(part, rule string) {
		if lim, err := limiter.ParseRule(rule); err == nil && lim.Algorithm == a.limit.Algorithm {
			missing = slices.DeleteFunc(missing, func(each string) bool { return each == part })
		}
	}
	for _, each := range cases.Notation.Valid {
		found("notation", each.Text)
	}
	for _, each := range cases.Keys.Stored {
		found("keys", each.Rule)
	}
	for _, response := range cases.Headers.Responses {
		for _, each := range response.Limits {
			found("headers", each.Rule)
		}
	}
	if len(missing) > 0 {
		t.Errorf("cases.json has no case in %v", missing)
	}
}
