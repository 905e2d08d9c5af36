package clients_test

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// libraryRows returns the rows of the table in docs/how-to/from-a-library.md, by library. A row that names no
// library belongs to the one before.
func libraryRows(t *testing.T) map[string][][]string {
	rows, library := make(map[string][][]string), ""
	for _, row := range tableRows(t, "how-to/from-a-library.md", "Replacing it with a command", 9) {
		if name := regexp.MustCompile(`^([\w-]+): `).FindStringSubmatch(row[0]); name != nil {
			library = name[1]
		}
		rows[library] = append(rows[library], row)
	}
	return rows
}

// TestExpressRecipes: the commands in docs/how-to/from-a-library.md decide as express-rate-limit does with its
// own store.
func TestExpressRecipes(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	rows := libraryRows(t)["express-rate-limit"]
	var commands []string
	for _, row := range rows {
		words := strings.Fields(codeSpans(row[1])[0])
		for i, word := range words {
			if word == "key" || word != strings.ToLower(word) { // the others are expressions, such as n-1
				words[i] = "'" + word + "'"
			}
		}
		commands = append(commands, "["+strings.Join(words, ", ")+"]")
	}
	program := recipeProgram(t, "express.cjs",
		"@OPTIONS@", codeSpans(rows[0][0])[0], "@COMMANDS@", strings.Join(commands, ", "))
	// The window must not end during the test.
	window := 20 * 24 * time.Hour.Milliseconds()
	for window-time.Now().UnixMilli()%window < time.Hour.Milliseconds() {
		window -= time.Minute.Milliseconds()
	}
	runRecipe(t, append(program, fmt.Sprint(window)), harness.Start(t).Address)
}

// A libraryStep is a call by a row of the table, with n for its quantity.
type libraryStep struct{ row, n int }

// A libraryResult is what a limiter says about a call.
type libraryResult struct {
	taken, remaining int64
	retry, reset     time.Duration
}

// A goLibrary is a program that calls a library as the table says, and the table's commands for that.
type goLibrary struct {
	program   []string
	commands  [][]string
	variables map[string]int // as in the program's template
	redis     string         // the address of the library's store, if it needs one
}

func newGoLibrary(t *testing.T, name string, variables map[string]int) *goLibrary {
	l, cases := &goLibrary{variables: variables}, ""
	for i, row := range libraryRows(t)[name] {
		cases += fmt.Sprintf("case %d: use(%s)\n", i, codeSpans(row[0])[0])
		l.commands = append(l.commands, strings.Fields(codeSpans(row[1])[0]))
	}
	l.program = recipeProgram(t, name+".go", "@ROWS@", cases)
	return l
}

func (l *goLibrary) askLibrary(t *testing.T, key string, steps []libraryStep) []libraryResult {
	command := testenv.Command(l.program[0], key)
	for _, step := range steps {
		command.Args = append(command.Args, fmt.Sprintf("%d:%d", step.row, step.n))
	}
	command.Env = append(os.Environ(), "REDIS_ADDRESS="+l.redis)
	var stderr strings.Builder
	command.Stderr = &stderr
	out, err := command.Output()
	lines, results := strings.NewReader(string(out)), make([]libraryResult, len(steps))
	for i := 0; i < len(results) && err == nil; i++ {
		_, err = fmt.Fscan(lines, &results[i].taken, &results[i].remaining, &results[i].retry, &results[i].reset)
	}
	if err != nil {
		t.Fatalf("%v\n%s%s", err, out, &stderr)
	}
	return results
}

func (l *goLibrary) askServer(t *testing.T, client *redis.Client, key string, step libraryStep) libraryResult {
	command := l.commands[step.row]
	var words []any
	for _, word := range command {
		if value, ok := l.variables[word]; ok {
			words = append(words, value)
		} else {
			words = append(words, strings.NewReplacer("key", key, "n", fmt.Sprint(step.n)).Replace(word))
		}
	}
	answer := client.Do(t.Context(), words...)
	if command[0] == "DEL" && answer.Err() == nil {
		return libraryResult{}
	}
	reply, err := answer.Int64Slice()
	if err != nil {
		t.Fatal(words, err)
	}
	taken, unit := reply[0], time.Second
	if command[0] != "CL.TAKE" {
		taken = (1 - reply[0]) * int64(step.n)
	}
	if command[0] == "CL.PTHROTTLE" {
		unit = time.Millisecond
	}
	return libraryResult{taken, reply[2], time.Duration(reply[3]) * unit, time.Duration(reply[4]) * unit}
}

// compare takes the steps with the library and with the server. Both run on real clocks, so times
// may differ by as long as the run took, and a run in which a token could come back is repeated.
func (l *goLibrary) compare(t *testing.T, client *redis.Client, steps []libraryStep) {
	t.Helper()
	const shortestInterval = 2 * time.Second // of the table's limits
	var want, got []libraryResult
	var took time.Duration
	harness.WaitFor(t, "a run is shorter than an emission interval", func() bool {
		began := time.Now()
		key := fmt.Sprint(began.UnixNano())
		want, got = l.askLibrary(t, key, steps), nil
		for _, step := range steps {
			got = append(got, l.askServer(t, client, key, step))
		}
		took = time.Since(began)
		return took < shortestInterval
	})
	near := func(a, b time.Duration) bool { return (a - b).Abs() <= took+time.Second } // replies are rounded up
	for i, want := range want {
		got := got[i]
		same := got.taken == want.taken && near(got.reset, want.reset)
		if want.taken > 0 {
			same = same && got.remaining == want.remaining
		} else if got.retry >= 0 { // the page names the other differences
			same = same && near(got.retry, want.retry)
		}
		if !same {
			t.Errorf("step %d, %v: %+v, but the library says %+v", i, l.commands[steps[i].row], got, want)
		}
	}
}

// pastTheBurst returns more single calls by a row than any limit of the table allows at once.
func pastTheBurst(row int) []libraryStep { return slices.Repeat([]libraryStep{{row, 1}}, 33) }

// TestRedisRateRecipes: the commands in docs/how-to/from-a-library.md decide as redis_rate does with Redis.
func TestRedisRateRecipes(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store := realredis.Start(t)
	l := newGoLibrary(t, "redis_rate", map[string]int{"r": 4, "b": 7, "b-1": 6, "p": 3600})
	l.redis = store.Address
	client := harness.GoRedis(t, harness.Start(t), nil)
	const limit, perMinute, allowN, allowAtMost, reset = 0, 1, 2, 3, 4
	l.compare(t, client, pastTheBurst(limit))
	l.compare(t, client, slices.Concat(pastTheBurst(perMinute), []libraryStep{{reset, 0}, {perMinute, 1}}))
	for _, row := range []int{allowN, allowAtMost} {
		l.compare(t, client, []libraryStep{{row, 9}, {row, 0}, {row, 20}, {row, 5}, {row, 1}, {row, 1}})
		l.compare(t, client, []libraryStep{{row, 31}, {row, 30}, {row, 1}})
	}
}

// TestThrottledRecipes: the commands in docs/how-to/from-a-library.md decide as throttled does with its own store.
func TestThrottledRecipes(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	l := newGoLibrary(t, "throttled", map[string]int{"b": 7, "n": 4, "d": 90_500})
	client := harness.GoRedis(t, harness.Start(t), nil)
	for row := range l.commands {
		l.compare(t, client, pastTheBurst(row))
	}
}
