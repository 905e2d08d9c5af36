package main

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testenv"
)

func TestAlgorithmsPlan(t *testing.T) {
	for arguments, want := range map[string]string{
		"algorithms -loads log,leaky": `"leaky"`,
		"algorithms -parts cpu,disk":  `"disk"`,
		"algorithms -memory-calls 0":  "-memory-calls",
	} {
		if _, err := parsePlan(strings.Fields(arguments), ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want one that names %s", arguments, err, want)
		}
	}
}

func TestStepperChecksReplies(t *testing.T) {
	t.Parallel()
	s := luaServer(t)
	const keys = 1234
	st, err := newStepper(t.Context(), s, keys)
	if err != nil {
		t.Fatal(err)
	}
	incr := []string{"INCR", anyKey}
	if err := st.run(step{incr, ":1\r\n"}, step{incr, ":2\r\n"}); err != nil {
		t.Fatal(err)
	}
	if got := s.mustCall(t, "MGET", keyName(0), keyName(keys-1)); got != "2\n2" {
		t.Errorf("the first and the last key hold %q", got)
	}
	// The wrong reply is shorter than the expected one, and nothing follows it.
	if st, err = newStepper(t.Context(), s, 1); err != nil {
		t.Fatal(err)
	}
	if err := st.run(step{incr, throttleReply(5, 1)}); err == nil || !strings.Contains(err.Error(), "the reply is 3") {
		t.Errorf("error %v for a wrong reply", err)
	}
}

// The loads never let time pass. The scripts must be whole all the same, or Redis would do less work.
func TestScriptsForget(t *testing.T) {
	t.Parallel()
	s := luaServer(t)
	check := func(script, arguments, want string) {
		t.Helper()
		if got := s.mustCall(t, append([]string{"EVAL", script, "1"}, strings.Fields(arguments)...)...); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want it to begin with %q", arguments, got, want)
		}
	}
	s.mustCall(t, "ZADD", "log", "1", "old")
	check(logScript, "log 1 3600", "0\n1\n0\n-1\n3600")
	check(logScript, "log 1 3600", "1\n1\n0\n3")

	s.mustCall(t, "ZADD", "permits", "1", "dead")
	check(permitsScript, "permits 1 3600000 a", "0\n1\n1\n-1")
	check(permitsScript, "permits 1 3600000 b", "1\n1\n1\n3")
	check(permitsScript, "permits 1 3600000 a", "0\n1\n1\n-1")

	// With a period of 50 years, the second window lasts until 2069, and one token of the first counts whole.
	const setState = `return redis.call('SET', KEYS[1], struct.pack('I4I4I4', ARGV[1], 9, 1))`
	period := strconv.Itoa(50 * 365 * 86400)
	check(setState, "previous 0", "OK")
	check(slidingScript, "previous 2 "+period, "0\n2\n0\n-1\n")
	check(slidingScript, "previous 2 "+period, "1\n2\n0\n")
	check(setState, "stale 0", "OK")
	check(slidingScript, "stale 2 3600", "0\n2\n1\n-1\n")
}

func TestAlgorithmsReport(t *testing.T) {
	p, err := parsePlan([]string{"algorithms", "-rounds", "1", "-keys", "10"}, "")
	if err != nil {
		t.Fatal(err)
	}
	cpu := func(admitted, refused float64) []algorithmSample {
		return []algorithmSample{{admitted: cost{cpuMicros: admitted}, refused: cost{cpuMicros: refused}}}
	}
	report := formatAlgorithms(bench{plan: p}, algorithmResults{
		{cpuPart, tatLoad, cellserver}:    cpu(1.1, 1),
		{cpuPart, tatLoad, earlierBuild}:  cpu(1, 1),
		{cpuPart, tatLoad, plainRedis}:    cpu(10, 10),
		{cpuPart, "log", cellserver}:      cpu(3, 1),
		{cpuPart, "log", plainRedis}:      cpu(10, 10),
		{memoryPart, "log", cellserver}:   {{keys: 7, bytesPerKey: 110.2}},
		{memoryPart, "incr", cellserver}:  {{keys: 7, bytesPerKey: 57}},
		{fullPart, "permits", cellserver}: {{keys: 2, admitted: cost{20, 10, 16000, 16001}}},
		{fullPart, "permits", plainRedis}: {{keys: 2, admitted: cost{cpuMicros: 10}}},
	})
	for _, want := range []string{
		"| log | redis | 50 of 60 | 10.00 [10.00..10.00] | 0.300 [0.300..0.300] | 10.00 [10.00..10.00] | 0.100 [0.100..0.100] |\n",
		"| permits | cellserver | 20 admitted | 20.00 [20.00..20.00] | 10.00 | 16000 | 16001 |\n",
		"| gcra | CPU per admitted call, ratio to baseline | 1.10 [1.10..1.10] | at most 1.05 | MISSED |\n",
		"| log | CPU per admitted call, ratio to redis | 0.300 [0.300..0.300] | at most 0.2 | MISSED |\n",
		"| log | whole bytes a key | 110.00 [110.00..110.00] | at most 110 | met |\n",
		"| permits | CPU per admitted call on a full key, ratio to redis | 2.00 [2.00..2.00] | at most 1 | MISSED |\n",
		"\nTargets: 1 of 5 met.\n",
	} {
		if !strings.Contains(report, want) {
			t.Errorf("want %q in\n%s", want, report)
		}
	}
}

// Every load gets the replies that it expects from both servers. The runs mostly wait, so they overlap.
func TestAlgorithmsMiniature(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	requireTools(t)
	binary := testenv.Program(t, cellserver)
	for arguments, want := range map[string]string{
		"-parts cpu":                        "| incr | CPU per admitted call, ratio to redis |",
		"-parts memory -loads permits,incr": "| permits | redis | 20 |",
		"-parts full -loads log":            "| log | redis | 400 refused |",
	} {
		t.Run(arguments, func(t *testing.T) {
			t.Parallel()
			// The mode pins its process, which other tests share.
			words := fmt.Sprintf("algorithms -rounds 1 -keys 10 -memory-calls 1000 -client-cores 0-%d %s", runtime.NumCPU()-1, arguments)
			var report strings.Builder
			err := run(t.Context(), append(strings.Fields(words), "-dir", t.TempDir(), "-cellserver", binary), "", &report, t.Output())
			if text := report.String(); err != nil || !strings.Contains(text, want) || strings.Contains(text, "NaN") {
				t.Errorf("error %v; want %q in\n%s", err, want, text)
			}
		})
	}
}
