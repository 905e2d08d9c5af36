package library_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

var languages = []string{"Go", "Python", "Node"}

// An object is a step of clients/testdata/reservations.json, or one of its limits.
type object = map[string]any

// An answer is what a library says to a step.
type answer struct {
	Status  int  // of HTTP
	Failed  bool // the decision has an error
	Dropped map[string]int64
}

// A driver has one library take a step.
type driver func(step object) answer

// startDriver starts a Limiter of the language. A timeout of 0 is its default.
func startDriver(t testing.TB, language, url string, timeout time.Duration) driver {
	var words []string
	switch language {
	case "Go":
		return goDriver(t, url, timeout)
	case "Python":
		words = []string{"env", "PYTHONPATH=../../clients/python/src", realredis.Tool(t, "python3"), "-B", "../../clients/python/tests/driver.py"}
	case "Node":
		words = harness.NodeProgram(t, "../../clients/node/test/driver.mjs")
	}
	ask := startLineProgram(t, append(words, url, fmt.Sprint(timeout.Milliseconds())))
	return func(step object) (a answer) {
		ask(step, &a)
		return a
	}
}

// startLineProgram starts a program that answers each line of JSON with one.
func startLineProgram(t testing.TB, words []string) (ask func(step object, reply any)) {
	cmd := testenv.CommandContext(t.Context(), words[0], words[1:]...)
	var log strings.Builder
	cmd.Stderr = &log
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := cmp.Or(inErr, outErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := cmd.Wait(); t.Failed() {
			t.Logf("%s ended with %v:\n%s", words, err, &log)
		}
	})
	steps, replies := json.NewEncoder(in), json.NewDecoder(out)
	return func(step object, reply any) {
		if err := cmp.Or(steps.Encode(step), replies.Decode(reply)); err != nil {
			t.Errorf("%v: %v", step, err)
		}
	}
}

// goDriver has no deny cache, which the manual says only Go has.
func goDriver(t testing.TB, url string, timeout time.Duration) driver {
	l := harness.OpenLimiterAsIs(t, limiter.Config{URL: url, Timeout: timeout, DisableDenyCache: true})
	r := &reservationRun{t: t, limiter: l, reservations: map[string]*limiter.Reservation{}}
	return func(fields object) answer {
		var step reservationStep
		text, err := json.Marshal(fields)
		if err = cmp.Or(err, json.Unmarshal(text, &step)); err != nil {
			t.Error(err)
		}
		if step.Dropped != nil {
			return answer{Dropped: l.DroppedByName()}
		}
		if step.Settle != "" {
			return answer{Failed: r.do(step) != nil}
		}
		d, status := r.decide(step), 503
		if d.Allowed {
			status = 200
		} else if d.OverLimit() {
			status = 429
		}
		return answer{Status: status, Failed: d.Err != nil}
	}
}
