package process_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

var questionSeed = flag.Uint64("question-seed", 1, "seed of the tests that compare status and usage with real calls")

// wordsOf splits at plain spaces, and makes one of each no-break space.
func wordsOf(command string) (words []any) {
	for word := range strings.SplitSeq(command, " ") {
		words = append(words, strings.ReplaceAll(word, "\u00a0", " "))
	}
	return words
}

// No window ends while a test runs.
const usagePolicies = `
bucket n 2/1h
bucket:pro n 5/1h
window n 2/300d window
window:pro n 5/300d window
window:off n 0/300d window
sliding n 2/300d sliding
sliding:pro n 5/300d sliding
log n 2/1d log
log:pro n 5/2d log
two a 3/1h
two b 3/1d log
two:pro a 9/1h
ban n 3/1d log ban 10m
trial n 1/1h shadow
`

var nameForms = []string{"acme%d", "{org:123e4567-e89b-12d3-a456-426614174000}user:%d", "{o}" + strings.Repeat("x", 194) + "%d",
	strings.Repeat("y", 197) + "%d", "a\n\"\xff\x1b%d", "Zoë%d"}

func startWithUsagePolicies(t *testing.T, more ...string) *harness.Process {
	file := filepath.Join(t.TempDir(), "policies.conf")
	harness.WriteText(t, file, usagePolicies)
	return harness.Start(t, slices.Concat(withSupportUser(t), []string{"--policy-file", file, "--shards", "2"}, more)...)
}

// isRefused sends a call in which @ stands for the name.
func isRefused(t *testing.T, client *redis.Client, call, name string) bool {
	reply, err := client.Do(t.Context(), wordsOf(strings.ReplaceAll(call, "@", name))...).Slice()
	if err != nil {
		t.Fatal(call, err)
	}
	return reply[0] != int64(0)
}

// TestUsageAgreesWithCalls: usage is never wrong about a caller who repeats a call. It may leave the answer
// open only for a key whose limit it cannot know, or by giving the right one for each plan.
func TestUsageAgreesWithCalls(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	p := startWithUsagePolicies(t)
	client := harness.GoRedis(t, p, func(o *redis.Options) { o.DB = 3 })
	calls := []string{"CL.THROTTLE @ 1 1 3600", "CL.THROTTLE @ WINDOW 2 25920000", "CL.THROTTLE @ LOG 2 3600", "CL.THROTTLE @ SLIDING 2 25920000",
		"CL.SCHEDULE @ 0 1 3600 1 9000000"}
	for word := range strings.FieldsSeq("bucket bucket:pro window window:pro sliding sliding:pro log log:pro two two:pro ban trial") {
		calls = append(calls, "CL.CHECK @ "+word+" 1")
	}
	random, open := rand.New(rand.NewPCG(*questionSeed, 0)), 0
	const cases = 150
	for i := range cases {
		name, call := fmt.Sprintf(nameForms[random.IntN(len(nameForms))], 100+i), calls[i%len(calls)]
		isCheck, wasRefused := strings.HasPrefix(call, "CL.CHECK"), false
		if change := random.IntN(12); isCheck && change < 3 {
			client.Do(t.Context(), wordsOf("CL.ASSIGN "+name+[]string{" PLAN pro", " BLOCK", " EXEMPT"}[change])...)
		}
		for range 1 + random.IntN(7) {
			wasRefused = isRefused(t, client, call, name)
		}
		_, out, _ := harness.ExitCode(t, "usage", "--json", "--url", "redis://support:s@"+p.Address+"/3", describe.Name(name))
		var report struct {
			Caller, Key struct {
				NextCall string `json:"next_call"`
			}
		}
		_ = json.Unmarshal([]byte(out), &report)
		said, refused, word := report.Caller.NextCall+report.Key.NextCall, isRefused(t, client, call, name), strings.Fields(call)[2]
		switch {
		case said == "refused" && refused, said == "passes" && !refused && !strings.Contains(out, "refused about"):
		case said == "unknown" && !wasRefused && (!isCheck || strings.Contains(out, `"`+word+": The call passes") != refused):
			open++
		default:
			t.Errorf("%s: refused is %v, but usage said\n%s", call, refused, out[:min(len(out), 900)])
		}
	}
	t.Logf("%d of %d answers were left open", open, cases)
}

func TestUsageSaysWhatItAssumes(t *testing.T) {
	t.Parallel()
	p := startWithUsagePolicies(t)
	at := terminal{t, "redis://support:s@" + p.Address}
	sendAll(t, p, "CL.CHARGE over window 3")
	at.await("usage over", 0, "is refused", "calls name window without a plan. A call of window:pro passes.")
	sendAll(t, p, "CL.CHECK pro window:pro 3", "CL.CHECK spent bucket:pro 5", "CL.CHECK eve ban 3")
	at.await("usage nobody", 0, "A call of window:off is refused.")
	at.await("usage pro", 0, "depends on the plan", "window:pro: The call passes.")
	at.await("usage spent", 0, "is refused", "calls name bucket:pro.", "bucket:pro n 5/1h 5 0")
	at.await("usage spent --policy bucket", 0, "A call of bucket:pro is refused")
	at.await("usage eve", 0, "starts a ban of 10m")
	long := fmt.Sprintf(nameForms[1], 1001)
	for range 20 {
		sendAll(t, p, "CL.CHECK eve ban 1", "CL.THROTTLE rl:{alice}:api:5/1h 4 5 3600", "CL.THROTTLE user:bob 0 1 3600",
			"CL.SCHEDULE queue 4 1 3600 5 5000000", "CL.CHECK "+long+" bucket 1")
	}
	at.await("usage eve", 0, "The ban ends in", "The limit is still used up then.")
	at.await("usage alice --json", 0, `"next_call": "refused"`, "rl:{alice}:api:5/1h")
	at.await("usage bob --json", 0, `"next_call": "unknown"`, "if it uses the key user:bob")
	at.await("usage ali --json", 0, `"next_call": "passes"`, "no limit outside the policies")
	at.await("usage user:bob", 0, "This assumes a cost of 1 and the limit that last refused this key.")
	at.await("usage queue", 0, "The next call books a turn")
	at.await("top", 0, long+" bucket n: 2/1h")
	if code, out, err := harness.ExitCode(t, "usage", "k", "--url", at.url, "--limit", "WINDOW 90000 MONTH@Europe/Berlin"); code != 0 || !strings.Contains(out, "90,000") {
		t.Error(out, err)
	}
}

func TestUsageIsPlainIfNothingIsRefused(t *testing.T) {
	t.Parallel()
	p := startWithUsagePolicies(t)
	sendAll(t, p, "CL.CHECK acme log 1", "CL.THROTTLE quiet LOG 5 86400", "CL.THROTTLE stranger 0 1 1 2")
	for command, want := range map[string]string{
		"acme":                          "Caller acme: The next call through a policy passes. LIMIT RULE USED LEFT RESETS IN STATE ",
		"quiet --limit 5/1d_log":        "Key quiet: The next call passes. RULE USED LEFT RESETS IN 5 in any day 1 4 24 hours",
		"acme --json":                   `"reasons": [],`,
		"quiet --json --limit 5/1d_log": `"reasons": [],`,
	} {
		arguments := []string{"usage", "--url", "redis://support:s@" + p.Address}
		for word := range strings.FieldsSeq(command) {
			arguments = append(arguments, strings.ReplaceAll(word, "_", " "))
		}
		_, out, stderr := harness.ExitCode(t, arguments...)
		if got := strings.Join(strings.Fields(out), " "); !strings.Contains(got, want) {
			t.Errorf("usage %s printed\n%s%s\nwant %s", command, out, stderr, want)
		}
	}
}

func TestCallsCountOnce(t *testing.T) {
	t.Parallel()
	p := startWithUsagePolicies(t)
	client := harness.GoRedis(t, p, nil)
	want := map[bool]int{}
	sendAll(t, p, "SET plain text")
	for i, call := range []string{"CL.CHECK @ two 1", "CL.CHECK @ two 1 trial 1", "CL.CHECK @ ban 1", "CL.MCHECK @ two 1 x@ two 1", "CL.RESERVE @# 900000 @ two 1",
		"CL.THROTTLE @ 1 1 3600", "CL.THROTTLE @ LOG 2 3600", "CL.SCHEDULE @ 0 1 3600 1 4000000", "CL.ACQUIRE @ 2 900000 #",
		"CL.MTHROTTLE {@}a 1 1 3600 1 {@}b 1 1 3600 1", "CL.MTHROTTLE a 1 1 3600 1 b 1 1 3600 1 c 1 1 3600 1 d 1 1 3600 1"} {
		for n := range 6 {
			want[isRefused(t, client, strings.ReplaceAll(call, "#", fmt.Sprint(n)), fmt.Sprint("c", i))]++
		}
		sendAll(t, p, "CL.CHARGE z two 1", "CL.DEBIT y 1 1 1 1", "CL.PROBE y 1 1 1", "CL.USAGE z", "CL.THROTTLE y 1 1 1 0")
		if allowed, refused := harness.InfoNumber(t, client, "allowed_calls"), harness.InfoNumber(t, client, "refused_calls"); allowed != want[false] || refused != want[true] {
			t.Fatalf("%s: %d and %d, want %v", call, allowed, refused, want)
		}
	}
}
