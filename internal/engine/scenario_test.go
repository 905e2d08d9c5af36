package engine

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/keyspace"
)

var update = flag.Bool("update", false, "write what the scenarios print into testdata")

// TestScenarios runs the scripts in testdata. A script's lines are operations; what they print stands indented below
// them, so a change of behaviour is a diff of the script. Times are relative to the script's start.
//
//	at 1.5s                                   tell the engine the time
//	db 3                                      use another database
//	throttle KEY BURST COUNT PERIOD [QUANTITY]  print the reply and what is stored
//	probe ... | take ... | debit ...          the same for Probe, Take and Debit; BURST may be WINDOW
//	throttleall KEY BURST COUNT PERIOD QUANTITY ...  print the decisive limit, its wait in milliseconds, and the same for each
//	probeall ...                              the same for ProbeAll
//	store KEY TIME | delete KEY | get KEY | flush | len | keys | sweep | digest
func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no scenarios", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := runScenario(t, string(want))
			if *update {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			} else if got != string(want) {
				t.Errorf("the scenario now prints:\n%s", got)
			}
		})
	}
}

// start is the time 0s of every scenario.
var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano()

type scenario struct {
	t      *testing.T
	hasher keyspace.Hasher
	engine *Engine
	db     int
}

func runScenario(t *testing.T, script string) string {
	hasher := keyspace.NewHasher()
	s := &scenario{t: t, hasher: hasher, engine: New(hasher)}
	s.engine.Advance(start)
	var out strings.Builder
	for lines := bufio.NewScanner(strings.NewReader(script)); lines.Scan(); {
		line := lines.Text()
		if strings.HasPrefix(line, "  ") {
			continue // printed by an earlier run
		}
		out.WriteString(line + "\n")
		words := strings.Fields(line)
		if len(words) == 0 || words[0] == "#" {
			continue
		}
		if printed := s.run(words[0], words[1:]); printed != "" {
			out.WriteString("  " + printed + "\n")
		}
	}
	return out.String()
}

func (s *scenario) run(operation string, args []string) string {
	e := s.engine
	switch operation {
	case "at":
		e.Advance(s.time(args[0]))
	case "db":
		s.db = int(s.integer(args[0]))
	case "throttle":
		return s.decide(e.Throttle, args)
	case "probe":
		return s.decide(e.Probe, args)
	case "take":
		var taken int64
		reply := s.decide(func(key *Key, limit *gcra.Limit, quantity int64, d *gcra.Decision) error {
			defer func() { taken = d.Taken }()
			return e.Take(key, limit, quantity, d)
		}, args)
		return fmt.Sprintf("took %d: %s", taken, reply)
	case "debit":
		return s.decide(e.Debit, args)
	case "throttleall":
		return s.decideAll(e.ThrottleAll, args)
	case "probeall":
		return s.decideAll(e.ProbeAll, args)
	case "store":
		e.Store(s.key(args[0]), s.time(args[1]))
	case "delete":
		return fmt.Sprint(e.Delete(s.key(args[0])))
	case "get":
		return s.stored(args[0])
	case "flush":
		e.Flush(s.db)
	case "swap":
		e.Swap(int(s.integer(args[0])), int(s.integer(args[1])))
	case "len":
		return fmt.Sprint(e.Len(s.db))
	case "keys":
		var keys []string
		e.each(s.db, func(key []byte, _ Value) { keys = append(keys, string(key)) })
		slices.Sort(keys)
		return strings.Join(keys, " ") + "."
	case "sweep":
		for e.Sweep(true) {
		}
	case "digest":
		return fmt.Sprintf("%016x", e.digest())
	case "stats":
		return fmt.Sprintf("%+v", e.Stats())
	default:
		s.t.Fatalf("no operation %q", operation)
	}
	return ""
}

func (s *scenario) decide(call func(*Key, *gcra.Limit, int64, *gcra.Decision) error, args []string) string {
	key, limit, quantity := s.limit(args)
	var d gcra.Decision
	if err := call(&key, &limit, quantity, &d); err != nil {
		return err.Error() + "; " + s.stored(args[0])
	}
	return s.outcome(args[0], &d)
}

func (s *scenario) decideAll(call func([]Request) ([]gcra.Decision, error), args []string) string {
	var requests []Request
	for words := range slices.Chunk(args, 5) {
		key, limit, quantity := s.limit(words)
		requests = append(requests, Request{Key: key, Limit: limit, Quantity: quantity})
	}
	decisions, err := call(requests)
	if err != nil {
		return err.Error()
	}
	decisive, retryAfterMillis := gcra.Decisive(decisions)
	out := fmt.Sprintf("%d, %d ms", decisive, retryAfterMillis)
	for i := range requests {
		out += "\n  " + s.outcome(string(requests[i].Key.Bytes), &decisions[i])
	}
	return out
}

// limit reads KEY BURST COUNT PERIOD [QUANTITY].
func (s *scenario) limit(args []string) (key Key, limit gcra.Limit, quantity int64) {
	limit = gcra.Limit{Window: args[1] == "WINDOW", Count: s.integer(args[2]), Period: s.integer(args[3])}
	if !limit.Window {
		limit.MaxBurst = s.integer(args[1])
	}
	if quantity = 1; len(args) > 4 {
		quantity = s.integer(args[4])
	}
	return s.key(args[0]), limit, quantity
}

// outcome is the reply to a call, and what is stored after it.
func (s *scenario) outcome(key string, d *gcra.Decision) string {
	limited := 0
	if d.Limited {
		limited = 1
	}
	return fmt.Sprintf("%d %d %d %d %d; %s", limited, d.Limit, d.Remaining, d.RetryAfter, d.ResetAfter, s.stored(key))
}

func (s *scenario) stored(key string) string {
	k := s.key(key)
	tatNanos, live := s.engine.peek(&k)
	if !live {
		return "no key"
	}
	return "tat " + time.Duration(tatNanos-start).String()
}

func (s *scenario) key(name string) Key {
	return Key{DB: s.db, Hash: s.hasher.Sum([]byte(name)), Bytes: []byte(name)}
}

func (s *scenario) time(text string) int64 {
	after, err := time.ParseDuration(text)
	s.must(err)
	return start + int64(after)
}

func (s *scenario) integer(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	s.must(err)
	return n
}

func (s *scenario) must(err error) {
	if err != nil {
		s.t.Helper()
		s.t.Fatal(errors.Unwrap(err), err)
	}
}
