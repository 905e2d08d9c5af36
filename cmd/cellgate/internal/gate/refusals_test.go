package gate_test

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/gatetest"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

const refusing = `
domain: d
descriptors:
  - {key: trial, shadow_mode: true, rate_limit: {unit: day, requests_per_unit: 0}}
  - {key: user, rate_limit: {name: hourly, unit: hour, requests_per_unit: 1}}
`

// lines takes a log, to which a timer writes too.
type lines chan string

func (l lines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

// refusalsOf returns a function that makes calls of a user, and returns the lines logged since its
// last use.
func refusalsOf(t *testing.T, values, shadow bool) func(user string, calls int) string {
	out := make(lines, 100)
	log := &gate.RefusalLog{Values: values, Handler: slog.NewTextHandler(out, &slog.HandlerOptions{Level: slog.LevelError})}
	g := gatetest.New(t, gate.Config{Refusals: log, Shadow: shadow}, refusing)
	return func(user string, calls int) string {
		for range calls {
			if _, err := g.Decide(&gate.Request{Domain: "d", Descriptors: []gate.Descriptor{
				{Entries: []rules.Entry{{Key: "trial"}}}, {Entries: []rules.Entry{{Key: "user", Value: user}}},
			}}); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		var logged strings.Builder
		for len(out) > 0 {
			logged.WriteString(<-out)
		}
		return regexp.MustCompile(`(?m)^time=\S+ level=INFO msg=`).ReplaceAllString(logged.String(), "")
	}
}

func TestRefusalLines(t *testing.T) {
	const rest = "reason=over_limit limit=hourly hits=1 source=local retry_after=1h0m0s"
	long := strings.Repeat("x", 300-len("user="))
	for _, c := range []struct {
		values, shadow bool
		user, want     string
	}{
		{false, false, "ada", rest},
		{false, true, "ada", rest + " shadow=true"},
		{true, false, "ada", `descriptor="user=ada" ` + rest},
		{true, false, "a\nb\x1b\" \xff", `descriptor="user=a\nb\x1b\" \xff" ` + rest},
		{true, false, long, `descriptor="user=` + long + `" ` + rest},
		{true, false, long + "y", `descriptor="user=` + long + `..." ` + rest},
	} {
		synctest.Test(t, func(t *testing.T) {
			if got := refusalsOf(t, c.values, c.shadow)(c.user, 2); got != `"refused a request" rule=d.user `+c.want+"\n" {
				t.Errorf("%+v: got %s", c, got)
			}
		})
	}
}

func TestRefusalLogIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		call := refusalsOf(t, false, false)
		call("ada", 1)
		for _, c := range []struct {
			refusals int
			later    string
		}{{11, `"more requests were refused than are logged" dropped=1` + "\n"}, {10, ""}} {
			if got := call("ada", c.refusals); strings.Count(got, "\n") != 10 {
				t.Errorf("%d refusals gave\n%s", c.refusals, got)
			}
			time.Sleep(time.Second)
			if got := call("ada", 0); got != c.later {
				t.Errorf("a second after %d refusals: got %q", c.refusals, got)
			}
		}
	})
}
