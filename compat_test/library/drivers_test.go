package library_test

import (
	"cmp"
	"context"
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
	ctx, stop := context.WithCancel(t.Context())
	cmd := testenv.CommandContext(ctx, words[0], append(words[1:], url, fmt.Sprint(timeout.Milliseconds()))...)
	var log strings.Builder
	cmd.Stderr = &log
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := cmp.Or(inErr, outErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stop()
		if err := cmd.Wait(); t.Failed() {
			t.Logf("%s ended with %v:\n%s", language, err, &log)
		}
	})
	steps, answers := json.NewEncoder(in), json.NewDecoder(out)
	return func(step object) (a answer) {
		if err := cmp.Or(steps.Encode(step), answers.Decode(&a)); err != nil {
			t.Errorf("%s, %v: %v", language, step, err)
		}
		return a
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
